#include "cli/sql/sql_session.h"

#include <stdlib.h>
#include <string.h>

#include "tests/unit/test.h"

static void open_parameters(struct parameters *p)
{
    struct error e;

    assert_int_equal(parameters_set_option(p, "name=O'Brien; --", &e), 0);
    assert_int_equal(parameters_set_option(p, "n:=5", &e), 0);
    assert_int_equal(parameters_set_option(p, ":text=5", &e), 0);
    assert_int_equal(parameters_set_option(p, "1=first", &e), 0);
    assert_int_equal(parameters_set_option(p, "?2:=null", &e), 0);
}

static void close_parameters(struct parameters *p)
{
    parameters_close(p);
}

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct parameters, p, open_parameters(p), close_parameters(p))

static void assert_bound(const struct parameters *p, const char *sql, const char *wanted)
{
    struct error e = {.text = ""};
    json_t *statement = parameters_bind(p, sql, strlen(sql), &e);
    char *text;

    assert_string_equal(e.text, "");
    text = json_dumps(statement, JSON_ENCODE_ANY | JSON_COMPACT);
    assert_string_equal(text, wanted);
    free(text);
    json_decref(statement);
}

SCENE_TEST(a_text_stays_text_and_a_number_a_number)
{
    assert_bound(p, "SELECT :n, @text, $name, :n",
                 "[\"SELECT :n, @text, $name, :n\",5,\"5\",\"O'Brien; --\"]");
}

SCENE_TEST(question_marks_are_counted_as_sqlite_does)
{
    assert_bound(p, "SELECT ?, ?", "[\"SELECT ?, ?\",\"first\",null]");
    assert_bound(p, "SELECT ?2, ?1", "[\"SELECT ?2, ?1\",\"first\",null]");
}

SCENE_TEST(quotes_and_comments_hold_no_parameters)
{
    assert_bound(p, "SELECT ':x', \"?\" -- :y", "\"SELECT ':x', \\\"?\\\" -- :y\"");
    assert_bound(p, "SELECT a$b /* ? */", "\"SELECT a$b /* ? */\"");
}

SCENE_TEST(a_parameter_without_a_value_is_named)
{
    struct error e;

    assert_null(parameters_bind(p, "SELECT :other", 13, &e));

    assert_int_equal(e.code, Q_INVALID);
    assert_says(e.text, "parameter :other");
    assert_says(e.text, "--param other=");
}

TEST_CASE(options_that_name_no_value_are_refused)
{
    static const char *const wrong[] = {"name", "=x", "", "n:=[1", "n:=abc", ":=5"};

    for (unsigned i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct parameters p = {0};
        struct error e;
        assert_int_equal(parameters_set_option(&p, wrong[i], &e), Q_INVALID);
        parameters_close(&p);
    }
}
