#include "base/hex.h"
#include "base/word.h"
#include "tests/unit/test.h"

TEST_CASE(a_number_has_only_digits_and_lies_in_its_range)
{
    static const char *const wrong[] = {NULL, "", " 7", "7 ", "+7", "-7", "7x", "0", "18446744073709551616"};
    uint64_t number = 5;

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_false(word_number(wrong[i], 1, UINT64_MAX, &number));
    }
    assert_false(word_number("8", 1, 7, &number));
    assert_int_equal(number, 5);

    assert_true(word_number("007", 7, 7, &number));
    assert_int_equal(number, 7);
    assert_true(word_number("18446744073709551615", 0, UINT64_MAX, &number));
    assert_int_equal(number, UINT64_MAX);
}

TEST_CASE(a_list_has_only_its_whole_texts)
{
    assert_true(word_is_any("key-file", 3, WORD_LIST("id", "key")));
    assert_false(word_is_any("key-file", 3, WORD_LIST("ke", "key-file", "KEY")));
    assert_true(word_matches_any("/tmp/a/b", WORD_LIST("/home/*", "/tmp/*")));
    assert_false(word_matches_any("/tmp", WORD_LIST("/home/*", "/tmp/*")));
}

TEST_CASE(each_byte_is_written_as_two_digits_that_read_back)
{
    char text[3], expected[3];
    int digits = 0;

    for (int c = 0; c < 256; c++) {
        hex_text(&(uint8_t){(uint8_t)c}, 1, text);
        snprintf(expected, sizeof expected, "%02x", (unsigned)c);
        assert_string_equal(text, expected);
        assert_int_equal(hex_digit(text[0]) * 16 + hex_digit(text[1]), c);
        digits += hex_digit((char)c) >= 0;
    }
    assert_int_equal(hex_digit('F'), 15);
    assert_int_equal(digits, 10 + 6 + 6);
}
