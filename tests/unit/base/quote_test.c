#include "base/quote.h"

#include "tests/unit/test.h"

TEST_CASE(a_mark_inside_a_quoted_name_is_doubled)
{
    struct buf b = {.max = 100};

    quote_put(&b, '"', "a\"b'c", 5);
    buf_put_u8(&b, 0);

    assert_string_equal((const char *)b.data, "\"a\"\"b'c\"");
    buf_close(&b);
}

TEST_CASE(a_word_gets_quotes_only_if_a_shell_would_change_it)
{
    assert_string_equal(quote_word("/var/lib/a-b_c.d").text, "/var/lib/a-b_c.d");
    assert_string_equal(quote_word("").text, "''");
    assert_string_equal(quote_word("~root").text, "'~root'");
    assert_string_equal(quote_word("it's $HOME").text, "'it'\\''s $HOME'");
}
