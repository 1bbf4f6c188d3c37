/* What an operator learns of slow statements: which, how often, and none of their values. */
#include "storage/execute/slow.h"

#include "storage/command/batch.h"
#include "storage/statement/sql_values.h"
#include "tests/unit/test.h"

static void expect_shape(const char *sql, const char *shape)
{
    char text[SLOW_SQL_MAX];

    sql_values_hide(sql, strlen(sql), text, sizeof text);
    assert_string_equal(text, shape);
}

TEST_CASE(values_are_left_out_and_names_stay)
{
    expect_shape("SELECT * FROM t WHERE name = 'O''Neil' AND id IN (1, 2.5e3, x'00ff')",
                 "SELECT * FROM t WHERE name = ? AND id IN (?, ?, x?)");
    expect_shape("  UPDATE \"my table\" /* why */ SET\n\ta=?1 WHERE \"id\" = \"Ada\" -- done",
                 "UPDATE \"my table\" SET a=?1 WHERE \"id\" = ?");
    expect_shape("INSERT INTO t(\"a\", b2) VALUES (\"secret\", 'secret')",
                 "INSERT INTO t(\"a\", b2) VALUES (?, ?)");
    expect_shape("SELECT \"a\".\"x\" FROM \"a\" JOIN b ON \"a\".\"x\" = \"b\".\"y\"",
                 "SELECT \"a\".\"x\" FROM \"a\" JOIN b ON \"a\".\"x\" = \"b\".\"y\"");
    expect_shape("SELECT ifnull(\"n\", \"Ada\"), \"Ada\" AS \"who\" FROM \"t\" WHERE \"a\" IN (\"Ada\") "
                 "ORDER BY \"a\"",
                 "SELECT ifnull(?, ?), ? AS \"who\" FROM \"t\" WHERE \"a\" IN (?) ORDER BY \"a\"");
    expect_shape(
        "UPDATE \"t\" SET \"a\" = \"Ada\", \"b\" = -1.5 WHERE \"c\" IS NULL; CREATE TABLE \"u\"(\"a\", b "
        "DEFAULT \"Ada\"); INSERT INTO u(\"a\") SELECT \"Ada\"",
        "UPDATE \"t\" SET \"a\" = ?, \"b\" = -? WHERE \"c\" IS NULL; CREATE TABLE \"u\"(\"a\", b "
        "DEFAULT ?); INSERT INTO u(\"a\") SELECT ?");
    expect_shape("", "");
}

TEST_CASE(a_long_statement_is_cut)
{
    char sql[3000], text[SLOW_SQL_MAX];

    memset(sql, 'a', sizeof sql);
    for (size_t i = 0; i < sizeof sql; i += 5) {
        sql[i] = ' ';
    }
    sql_values_hide(sql, sizeof sql, text, sizeof text);
    assert_in_range(strlen(text), SLOW_SQL_MAX - 10, SLOW_SQL_MAX - 1);
    assert_string_equal(text + strlen(text) - 3, "...");

    memset(sql, 'a', sizeof sql);
    sql_values_hide(sql, sizeof sql, text, sizeof text);
    assert_string_equal(text, "...");
}

static void hear(void *ctx, const char *line)
{
    assert_null(strstr(line, "SELECT"));
    ++*(unsigned *)ctx;
}

static unsigned heard;
static const struct store_config config = {.say = hear, .say_ctx = &heard};

#define LIST_TEST(name)                                                                                      \
    TEST_CASE_OPENED(name, struct slow_list, list, slow_list_init(list, &config), slow_list_close(list))

LIST_TEST(one_statement_with_other_values_is_one_entry)
{
    struct slow_statement found[SLOW_LIST_MAX];

    slow_list_add(list, "SELECT 1", 8, false, 1100, 10, 3);
    slow_list_add(list, "SELECT 1", 8, true, 1100, 11, 4);
    slow_list_add(list, "SELECT 2", 8, false, 1050, 12, 5);

    assert_int_equal(slow_list_copy(list, found), 2);
    assert_string_equal(found[0].sql, "SELECT ?");
    assert_int_equal(found[0].count, 2);
    assert_int_equal(found[0].max_ms, 1100);
    assert_int_equal(found[0].last_ns, 12);
    assert_int_equal(found[0].index, 5);
    assert_true(found[1].writes);
}

LIST_TEST(a_new_one_replaces_the_oldest)
{
    struct slow_statement found[SLOW_LIST_MAX];
    char sql[40];

    for (unsigned i = 0; i <= SLOW_LIST_MAX; i++) {
        int n = snprintf(sql, sizeof sql, "SELECT c%u", i);
        slow_list_add(list, sql, (size_t)n, false, 1000, 100 + i, 0);
    }
    assert_int_equal(slow_list_copy(list, found), SLOW_LIST_MAX);
    assert_string_equal(found[0].sql, "SELECT c16");
    assert_string_equal(found[SLOW_LIST_MAX - 1].sql, "SELECT c1");
}

LIST_TEST(the_slow_statement_of_a_command_is_found)
{
    struct slow_statement found[SLOW_LIST_MAX];
    struct command command;
    struct buf bytes, result;
    struct error e;

    buf_init(&bytes, 1000);
    buf_init(&result, 1000);
    command_put_sql(&bytes, COMMAND_SQL_QUERY, 0, 2);
    command_put_statement(&bytes, "SELECT 1", 8, 0);
    command_put_statement(&bytes, "SELECT 'x' FROM t", 17, 0);
    assert_int_equal(command_decode(bytes.data, bytes.len, &command, &e), 0);
    result_put_header(&result, RESULT_SQL);
    result_put_statement_error(&result, 0, "quick");
    result_put_statement_error(&result, UINT64_C(1200000000), "slow");

    slow_record_read(list, UINT64_C(1300000000), 42, &command, cursor_of(result.data, result.len));

    assert_int_equal(heard, 1);
    assert_int_equal(slow_list_copy(list, found), 1);
    assert_string_equal(found[0].sql, "SELECT ? FROM t");
    assert_int_equal(found[0].max_ms, 1200);
    assert_int_equal(found[0].index, 42);
    buf_close(&bytes);
    buf_close(&result);
}
