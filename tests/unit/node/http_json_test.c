#include "base/json.h"

#include <math.h>

#include "tests/unit/test.h"

static struct buf out = {.max = 1024 * 1024};

static const char *text_of(void)
{
    buf_put_u8(&out, 0);
    assert_int_equal(out.failed, Q_OK);
    return (const char *)out.data;
}

static const char *real(double v)
{
    struct json j;
    buf_clear(&out);
    js_init(&j, &out, false);
    js_real(&j, v);
    return text_of();
}

static const char *text(const void *p, size_t n)
{
    struct json j;
    buf_clear(&out);
    js_init(&j, &out, false);
    js_text(&j, p, n);
    return text_of();
}

TEST_CASE(reals_look_as_go_writes_them)
{
    static const struct {
        double v;
        const char *expected;
    } cases[] = {
        {0, "0"},
        {-0.0, "-0"},
        {2, "2"},
        {-17, "-17"},
        {0.1, "0.1"},
        {0.5, "0.5"},
        {1.5, "1.5"},
        {-123.456, "-123.456"},
        {1.0 / 3, "0.3333333333333333"},
        {0.1 + 0.2, "0.30000000000000004"},
        {1e-6, "0.000001"},
        {1.25e-5, "0.0000125"},
        {1e-7, "1e-7"},
        {1.5e-7, "1.5e-7"},
        {1e-10, "1e-10"},
        {1.2345678901234568e17, "123456789012345680"},
        {1e15, "1000000000000000"},
        {1e16, "10000000000000000"},
        {9e18, "9000000000000000000"},
        {0x1p63, "9.223372036854776e+18"},
        {-1e19, "-1e+19"},
        {1e20, "1e+20"},
        {1e21, "1e+21"},
        {-1.5e300, "-1.5e+300"},
        {9007199254740993.0, "9007199254740992"},
        {1.7976931348623157e308, "1.7976931348623157e+308"},
        {5e-324, "5e-324"},
        {2.2250738585072014e-308, "2.2250738585072014e-308"},
        {INFINITY, "null"},
        {-INFINITY, "null"},
        {NAN, "null"},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(real(cases[i].v), cases[i].expected);
    }
}

TEST_CASE(every_real_reads_back_the_same)
{
    uint64_t bits = 12345;
    for (unsigned i = 0; i < 20000; i++) {
        double v;
        bits = bits * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        memcpy(&v, &bits, sizeof v);
        if (isfinite(v)) {
            assert_true(strtod(real(v), NULL) == v);
        }
    }
}

TEST_CASE(text_is_escaped_and_repaired)
{
    static const struct {
        const char *from;
        size_t n;
        const char *expected;
    } cases[] = {
        {"", 0, "\"\""},
        {"plain", 5, "\"plain\""},
        {"a\"b\\c", 5, "\"a\\\"b\\\\c\""},
        {"\n\r\t\b\x1f", 5, "\"\\n\\r\\t\\u0008\\u001f\""},
        {"a\0b", 3, "\"a\\u0000b\""},
        {"<a>&", 4, "\"\\u003ca\\u003e\\u0026\""},
        {"\x7f", 1, "\"\x7f\""},
        {"\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80", 9, "\"\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\""},
        {"\xe2\x80\xa8\xe2\x80\xa9", 6, "\"\\u2028\\u2029\""},
        {"\xff", 1, "\"\\ufffd\""},
        {"a\xc3", 2, "\"a\\ufffd\""},
        {"\xc0\x80", 2, "\"\\ufffd\\ufffd\""},                         /* overlong */
        {"\xed\xa0\x80", 3, "\"\\ufffd\\ufffd\\ufffd\""},              /* a surrogate */
        {"\xf4\x90\x80\x80z", 5, "\"\\ufffd\\ufffd\\ufffd\\ufffdz\""}, /* beyond U+10FFFF */
        {"\xe2\x82"
         "a",
         3, "\"\\ufffd\\ufffda\""},
    };
    for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(text(cases[i].from, cases[i].n), cases[i].expected);
    }
}

static void write_document(struct json *j)
{
    js_begin_object(j);
    js_key(j, "a");
    js_begin_array(j);
    js_integer(j, INT64_MIN);
    js_unsigned(j, UINT64_MAX);
    js_null(j);
    js_bool(j, true);
    js_end_array(j);
    js_key(j, "empty");
    js_begin_object(j);
    js_end_object(j);
    js_key(j, "none");
    js_begin_array(j);
    js_end_array(j);
    js_key(j, "z");
    js_string(j, "y");
    js_end_object(j);
}

TEST_CASE(documents_are_compact_or_indented)
{
    struct json j;
    buf_clear(&out);
    js_init(&j, &out, false);
    write_document(&j);
    assert_string_equal(text_of(),
                        "{\"a\":[-9223372036854775808,18446744073709551615,null,true],\"empty\":{},"
                        "\"none\":[],\"z\":\"y\"}");
    buf_clear(&out);
    js_init(&j, &out, true);
    write_document(&j);
    assert_string_equal(text_of(),
                        "{\n    \"a\": [\n        -9223372036854775808,\n        18446744073709551615,\n"
                        "        null,\n        true\n    ],\n    \"empty\": {},\n    \"none\": [],\n"
                        "    \"z\": \"y\"\n}");
}

TEST_CASE(bytes_become_base64)
{
    struct json j;

    buf_clear(&out);
    js_init(&j, &out, false);
    js_base64(&j, "\xff\xfe\xfb\0", 4);
    assert_string_equal(text_of(), "\"//77AA==\"");
}

TEST_CASE(a_full_buffer_fails_once_and_for_all)
{
    struct buf small;
    struct json j;
    buf_init(&small, 10);
    js_init(&j, &small, false);
    js_begin_array(&j);
    for (unsigned i = 0; i < 100; i++) {
        js_string(&j, "some text");
        js_base64(&j, "some bytes", 10);
    }
    js_end_array(&j);
    assert_int_equal(small.failed, Q_TOO_BIG);
    assert_true(small.len <= 10);
    buf_close(&small);
}
