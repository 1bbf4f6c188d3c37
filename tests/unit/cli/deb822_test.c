/* Debian's package lists, records_deb822_new() of cli/import/records/records.h. */
#include <jansson.h>

#include "cli/import/records/records.h"
#include "tests/unit/test.h"

/* What is read; a test opens it. */
static struct {
    FILE *file;
    struct records *records;
    struct record record;
    json_t *values; /* of the columns, and of the fields without one */
    bool end;
    struct error e;
} in;

static int close_input(void **state)
{
    if (in.file != NULL) {
        records_free(in.records);
        fclose(in.file);
        in.file = NULL;
    }
    json_decref(in.values);
    in.values = NULL;
    return 0;
}

#define INPUT_TEST(name) TEST_CASE_WITH(name, NULL, close_input)

static void open_bytes(const void *p, size_t n)
{
    close_input(NULL);
    in.file = tmpfile();
    assert_non_null(in.file);
    assert_int_equal(fwrite(p, 1, n, in.file), n);
    rewind(in.file);
    in.records = records_deb822_new(in.file);
}

static void open_text(const char *text)
{
    open_bytes(text, strlen(text));
}

static const char big[] = "Package: a\nBig: ";

/* A field of N bytes. */
static void open_big(size_t n)
{
    struct buf text;

    buf_init(&text, SIZE_MAX);
    buf_put_text(&text, big);
    assert_non_null(buf_reserve(&text, n));
    memset(text.data + text.len, 'x', n);
    open_bytes(text.data, text.len + n);
    buf_close(&text);
}

static int next(void)
{
    return records_next(in.records, &in.record, &in.end, &in.e);
}

static void assert_stanza(void)
{
    assert_int_equal(next(), 0);
    assert_false(in.end);
    json_decref(in.values);
    in.values = json_object();
    for (unsigned i = 0; i < in.record.count; i++) {
        const struct insert_value *v = &in.record.values[i];
        if (v->text != NULL) {
            json_object_set_new(in.values, in.record.names[i], json_stringn(v->text, v->len));
        }
    }
    json_t *rest = json_loads(json_string_value(json_object_get(in.values, "rest")), JSON_ALLOW_NUL, NULL);
    json_object_update(in.values, rest);
    json_decref(rest);
}

static void assert_end(void)
{
    assert_int_equal(next(), 0);
    assert_true(in.end);
}

static void assert_value(const char *name, const char *wanted)
{
    const json_t *value = json_object_get(in.values, name);
    assert_non_null(value);
    assert_string_equal(json_string_value(value), wanted);
}

INPUT_TEST(stanzas_are_separated_by_blank_lines)
{
    open_text("\n\nPackage: a\nVersion: 1\n\n \t\n\nPackage: b\n");
    assert_stanza();
    assert_value("name", "a");
    assert_value("version", "1");
    assert_int_equal(in.record.line, 3);
    assert_stanza();
    assert_value("name", "b");
    assert_null(json_object_get(in.values, "version"));
    assert_end();
    assert_end();
}

INPUT_TEST(a_stanza_has_the_values_of_its_fields)
{
    static const struct {
        const char *name, *text;
        const char *fields[3][2];
    } rows[] = {
        {"a value goes on in lines that begin with white space",
         "Package: a\nTag: x::y,\n z::w\n\tlast \nSize: 7\n",
         {{"Tag", "x::y,\n z::w\n\tlast"}, {"Size", "7"}}},
        {"an empty value and a colon inside are fine",
         "Package: a\nSection:\nHomepage: http://x:80/\nTight:x\n",
         {{"section", ""}, {"Homepage", "http://x:80/"}, {"Tight", "x"}}},
        {"comments belong to nothing", "# first\nPackage: a\n# between\n more\n", {{"name", "a\n more"}}},
        {"the first of two fields of one name counts", "Package: 1\npackage: 2\n", {{"name", "1"}}},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        open_text(rows[i].text);
        assert_stanza();
        for (size_t k = 0; k < 3 && rows[i].fields[k][0] != NULL; k++) {
            const char *value = json_string_value(json_object_get(in.values, rows[i].fields[k][0]));
            if (value == NULL || strcmp(value, rows[i].fields[k][1]) != 0) {
                fail_msg("%s: %s", rows[i].name, rows[i].fields[k][0]);
            }
        }
    }
}

INPUT_TEST(the_bytes_of_a_stanza_are_its_own_lines)
{
    static const char stanza[] = "Package: a\nTag: x,\n y\n";
    open_text("\nPackage: a\nTag: x,\n y\n\nPackage: b\n");
    assert_stanza();
    assert_int_equal(in.record.text_len, strlen(stanza));
    assert_memory_equal(in.record.text, stanza, strlen(stanza));
    assert_int_equal(in.record.bytes, strlen(stanza) + 2); /* with both blank lines */
}

INPUT_TEST(the_last_line_may_lack_its_end)
{
    open_text("Package: a\nVersion: 2");
    assert_stanza();
    assert_value("version", "2");
    assert_int_equal(in.record.text[in.record.text_len - 1], '\n');
    assert_end();
}

INPUT_TEST(an_empty_file_has_no_stanza)
{
    open_text("");
    assert_end();
    open_text("\n \n\n# only words\n\n");
    assert_end();
}

INPUT_TEST(a_field_of_a_megabyte_is_read)
{
    enum { BIG = 1024 * 1024 };
    open_big(BIG);
    assert_stanza();
    assert_int_equal(json_string_length(json_object_get(in.values, "Big")), BIG);
}

INPUT_TEST(a_stanza_over_the_limit_is_refused)
{
    open_big(RECORD_MAX_BYTES);
    assert_int_equal(next(), Q_TOO_BIG);

    assert_string_equal(in.e.text,
                        "the stanza that begins in line 1 is larger than the limit of 4194304 bytes");
}

INPUT_TEST(a_line_that_is_neither_is_named)
{
    static const char *const texts[] = {"Package: a\nrubbish\n", "Package: a\n: x\n", "Package: a\n-x: y\n",
                                        "Package: a\nNa me: y\n", "Package: a\n\xff\xfe: y\n"};

    for (unsigned i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        open_text(texts[i]);
        assert_int_equal(next(), Q_INVALID);
        assert_string_equal(in.e.text, "line 2 is neither \"Name: value\" nor a continuation of a field");
    }
}

INPUT_TEST(a_continuation_of_nothing_is_refused)
{
    open_text(" x\n");
    assert_int_equal(next(), Q_INVALID);
}

INPUT_TEST(zero_bytes_do_not_end_a_value)
{
    static const char text[] = "Package: x\0y\nA: x\0y\n";
    open_bytes(text, sizeof text - 1);
    assert_stanza();
    assert_int_equal(json_string_length(json_object_get(in.values, "name")), 3);
    assert_int_equal(json_string_length(json_object_get(in.values, "A")), 3);
}
