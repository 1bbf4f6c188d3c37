#include "base/base64.h"

#include "tests/unit/test.h"

static bool decode(const char *text, struct buf *to)
{
    buf_init(to, 100);
    return base64_put_decoded(to, text, strlen(text));
}

static void expect(const char *plain, size_t n, const char *encoded)
{
    struct buf text, back;

    buf_init(&text, 100);
    base64_put(&text, plain, n);
    assert_int_equal(text.len, strlen(encoded));
    assert_memory_equal(text.data != NULL ? (char *)text.data : "", encoded, text.len);
    assert_true(decode(encoded, &back));
    assert_int_equal(back.len, n);
    assert_memory_equal(back.data != NULL ? (char *)back.data : "", plain, n);
    buf_close(&text);
    buf_close(&back);
}

TEST_CASE(bytes_become_letters_and_come_back)
{
    expect("", 0, "");
    expect("f", 1, "Zg==");
    expect("fo", 2, "Zm8=");
    expect("foo", 3, "Zm9v");
    expect("foob", 4, "Zm9vYg==");
    expect("fooba", 5, "Zm9vYmE=");
    expect("\xff\xef\0", 3, "/+8A");
}

TEST_CASE(what_is_not_base64_is_refused)
{
    static const char *const texts[] = {
        "Y", "YQ=", "YQ", "Y===", "====", "YQ==YQ==", "Y-==", "YQ=a", "YWJj\n", "YR==", "YWJ="};

    for (unsigned i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct buf b;
        assert_false(decode(texts[i], &b));
        buf_close(&b);
    }
}

TEST_CASE(the_padding_may_be_left_out_only_at_the_end)
{
    struct buf b = {.max = 100};

    base64_put_unpadded(&b, "f", 1);
    assert_true(base64_put_decoded_unpadded(&b, "Zm9vYmE", 7));
    assert_true(base64_put_decoded_unpadded(&b, "Zg==", 4));
    assert_int_equal(b.len, 8);
    assert_memory_equal(b.data, "Zgfoobaf", 8);

    assert_false(base64_put_decoded_unpadded(&b, "Zg==Zg", 6));
    assert_false(base64_put_decoded_unpadded(&b, "Zm9vY", 5));
    buf_close(&b);
}
