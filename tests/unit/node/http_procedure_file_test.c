/* What the text of a procedure says about it. */
#include "http/data/procedure_file.h"

#include <stdio.h>
#include <string.h>

#include "tests/unit/test.h"

static const char *const nothing[PROCEDURE_SETTINGS] = {NULL};

/* "-" for what is not there. Static until the next call. */
static const char *shown(struct cursor text)
{
    static char copy[100];

    snprintf(copy, sizeof copy, "%.*s", text.p != NULL ? (int)cursor_left(&text) : 1,
             text.p != NULL ? (const char *)text.p : "-");
    return copy;
}

TEST_CASE(only_a_comment_with_a_value_before_the_first_statement_is_a_setting)
{
    static const char *const cases[][2] = {
        {"--at:03:30\nSELECT 1", "03:30"},
        {"\xef\xbb\xbf-- at: 03:30 \r\nSELECT 1", "03:30"},
        {"/* -- at: 01:00 */\n\n  --\tat:\t03:30\nSELECT 1", "03:30"},
        {"-- at:\n-- 03:30\nSELECT 1", "-"},
        {"-- At: noon\n-- attempts: 3\n-- runs at: 03:30\nSELECT 1", "-"},
        {"SELECT 1\n-- at: 03:30\n", "-"},
    };
    struct procedure_file f;
    struct error e;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(procedure_file_read(&f, cases[i][0], strlen(cases[i][0]), nothing, &e), 0);
        assert_string_equal(shown(f.setting[PROCEDURE_AT]), cases[i][1]);
        procedure_file_close(&f);
    }
}

TEST_CASE(a_parameter_is_required_unless_it_has_a_default_or_the_procedure_sets_it)
{
    static const char *const cases[][2] = {
        {"SELECT ':a', :call, :b", "b"},
        {"INSERT INTO t VALUES (:a)", "a"},
        {"CALL p() INTO :a, :b; SELECT :b, :a", "-"},
        {"CALL p(:a) INTO :a", "a"},
        {"CALL p() INTO :a; SELECT :a, :ab", "ab"},
        {"-- parameters: a='x, y', b=-1.5, c number=null\nSELECT :a", "-"},
        {"-- parameters: a=1, b number, c=2\nSELECT 1", "b"},
    };
    struct procedure_file f;
    struct error e;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(procedure_file_read(&f, cases[i][0], strlen(cases[i][0]), nothing, &e), 0);
        assert_string_equal(shown(procedure_file_required(&f)), cases[i][1]);
        procedure_file_close(&f);
    }
}

TEST_CASE(crlf_in_a_string_stays_unless_the_lines_end_with_it)
{
    static const char *const cases[][2] = {
        {"SELECT 'a\r\nb'", "SELECT 'a\r\nb'"},
        {"SELECT 'a\r\nb'\n", "SELECT 'a\r\nb'\n"},
        {"SELECT 'a\r\nb'\r\n", "SELECT 'a\nb'\n"},
        {"-- c\r\nSELECT 'a\r\nb'", "-- c\nSELECT 'a\nb'"},
    };
    struct procedure_file f;
    struct error e;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(procedure_file_read(&f, cases[i][0], strlen(cases[i][0]), nothing, &e), 0);
        assert_string_equal(shown(cursor_of(f.body.data, f.body.len)), cases[i][1]);
        procedure_file_close(&f);
    }
}
