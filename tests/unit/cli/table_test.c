#include "cli/common/table.h"
#include "cli/sql/sql_result.h"
#include "tests/unit/test.h"

static struct table t;

/* What was printed last; valid until the next time. */
static char *paper;

static FILE *new_paper(void)
{
    static size_t n;

    free(paper);
    FILE *file = open_memstream(&paper, &n);
    assert_non_null(file);
    return file;
}

static int tear_down(void **state)
{
    table_close(&t);
    free(paper);
    paper = NULL;
    return 0;
}

#define PAPER_TEST(name) TEST_CASE_WITH(name, NULL, tear_down)

static void expect_table(const char *wanted)
{
    struct error e;
    FILE *file = new_paper();

    assert_int_equal(table_print(&t, file, &e), 0);
    fclose(file);
    assert_string_equal(paper, wanted);
}

PAPER_TEST(columns_are_as_wide_as_their_widest_cell)
{
    table_init(&t, 2);
    t.right[1] = true;
    table_add(&t, "name");
    table_add(&t, "n");
    table_add(&t, "a");
    table_addf(&t, "%d", 1000);
    table_add(&t, "longer");
    table_add(&t, "2");

    expect_table("name       n\n"
                 "------  ----\n"
                 "a       1000\n"
                 "longer     2\n");
}

PAPER_TEST(width_is_counted_in_characters)
{
    table_init(&t, 2);
    for (unsigned i = 0; i < 2; i++) {
        table_add(&t, "\xc3\xa4\xc3\xb6");
        table_add(&t, "x");
    }

    expect_table("\xc3\xa4\xc3\xb6  x\n--  -\n\xc3\xa4\xc3\xb6  x\n");
}

PAPER_TEST(control_characters_cannot_reach_the_terminal)
{
    table_init(&t, 1);
    table_add_bytes(&t, "a\nb\tc\033[2J\0d\x7f", 12);

    expect_table("a\\nb\\tc\\x1b[2J\\x00d\\x7f\n-----------------------\n");
}

static int print_result(enum sql_mode mode, const char *json, struct error *e)
{
    FILE *body = fmemopen((void *)(uintptr_t)json, strlen(json), "r"), *file = new_paper();
    int rv = sql_result_print(body, &(struct sql_format){.mode = mode}, file, e);

    fclose(file);
    fclose(body);
    return rv;
}

PAPER_TEST(a_result_becomes_a_table_or_says_what_happened)
{
    static const struct {
        const char *name, *json;
        int rv;
        const char *error, *printed;
    } rows[] = {
        {"rows become a table and numbers stand right",
         "{\"results\":[{\"columns\":[\"id\",\"v\"],\"types\":[\"integer\",\"real\"],\"values\":"
         "[[9223372036854775807,0.1],[1,null]]}]}",
         0, "",
         "                 id     v\n"
         "-------------------  ----\n"
         "9223372036854775807   0.1\n"
         "                  1  NULL\n"},
        {"a result without rows shows its columns", "{\"results\":[{\"columns\":[\"id\"],\"types\":[\"\"]}]}",
         0, "", "id\n--\n"},
        {"writes say what they changed",
         "{\"results\":[{},{\"last_insert_id\":7,\"rows_affected\":1},{\"rows_affected\":3}]}", 0, "",
         "1 row changed, last id 7\n3 rows changed\n"},
        {"a failed statement does not hide the others",
         "{\"results\":[{\"error\":\"no such table: t\"},{\"rows_affected\":1}]}", Q_SQL,
         "statement 1: no such table: t", "1 row changed\n"},
        {"an error of the whole request is told", "{\"results\":[],\"error\":\"stale read\"}", Q_IO,
         "stale read", ""},
        {"an unknown outcome is told as such", "{\"results\":[],\"error\":\"lost\",\"outcome\":\"unknown\"}",
         Q_UNKNOWN, "lost", ""},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct error e = {0};
        int rv = print_result(SQL_MODE_TABLE, rows[i].json, &e);

        if (rv != rows[i].rv || strcmp(paper, rows[i].printed) != 0 || strcmp(e.text, rows[i].error) != 0) {
            fail_msg("%s: %d: %s: %s", rows[i].name, rv, e.text, paper);
        }
    }
}

PAPER_TEST(what_is_no_answer_is_refused)
{
    static const char *const bodies[] = {"",
                                         "{",
                                         "[]",
                                         "{}",
                                         "{\"results\":3}",
                                         "{\"results\":[{\"columns\":[],\"types\":[]}]}",
                                         "{\"results\":[{\"columns\":[\"a\"],\"values\":[[1,2]]}]}",
                                         "{\"results\":[{\"columns\":[\"a\"],\"values\":[7]}]}"};

    for (unsigned i = 0; i < sizeof bodies / sizeof bodies[0]; i++) {
        struct error e;
        assert_int_equal(print_result(SQL_MODE_TABLE, bodies[i], &e), Q_CORRUPT);
        assert_string_equal(paper, "");
    }
}

#define CELLS                                                                                                \
    "{\"results\":[{\"columns\":[\"id\",\"a b\"],\"values\":[[1,\"x,\\\"y\\\"\"],[-2.5,null],[3,\"\"],[4,"   \
    "\"=1+1\"],[5,\"two\\nlines\"]]},{\"rows_affected\":7}]}"

PAPER_TEST(each_mode_has_its_form)
{
    static const struct {
        const char *name;
        enum sql_mode mode;
        const char *printed;
    } rows[] = {
        {"CSV is exact and tells NULL from an empty text", SQL_MODE_CSV,
         "id,a b\n1,\"x,\"\"y\"\"\"\n-2.5,\n3,\"\"\n4,=1+1\n5,\"two\nlines\"\n"},
        {"no text is a formula in a spreadsheet", SQL_MODE_SPREADSHEET,
         "\xef\xbb\xbfid,a b\r\n1,\"x,\"\"y\"\"\"\r\n-2.5,\r\n3,\"\"\r\n4,\"'=1+1\"\r\n5,"
         "\"two\nlines\"\r\n"},
        {"JSON rows are objects", SQL_MODE_JSON,
         "[{\"id\":1,\"a b\":\"x,\\\"y\\\"\"},\n{\"id\":-2.5,\"a b\":null},\n{\"id\":3,\"a b\":\"\"},\n"
         "{\"id\":4,\"a b\":\"=1+1\"},\n{\"id\":5,\"a b\":\"two\\nlines\"}]\n"},
        {"lists are bare values", SQL_MODE_LIST, "1|x,\"y\"\n-2.5|\n3|\n4|=1+1\n5|two\nlines\n"},
        {"lines name each value", SQL_MODE_LINE,
         " id = 1\na b = x,\"y\"\n\n id = -2.5\na b = \n\n id = 3\na b = \n\n id = 4\na b = =1+1\n\n"
         " id = 5\na b = two\nlines\n"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct error e;

        if (print_result(rows[i].mode, CELLS, &e) != 0 || strcmp(paper, rows[i].printed) != 0) {
            fail_msg("%s: %s", rows[i].name, paper);
        }
    }
}
