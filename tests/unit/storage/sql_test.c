#include <sqlite3.h>

#include "tests/unit/storage/kit.h"

static void open_with_table(struct kit *k)
{
    kit_open_file(k);
    kit_execute(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT, b REAL)");
}

KIT_TEST(execute_answers_with_id_and_rows_and_drops_what_is_read, open_with_table)
{
    expect_write(k, "INSERT INTO t (a) VALUES ('x'), ('y')", "write 2/2");
    expect_write(k, "SELECT * FROM t", "write 0/0");
    expect_write(k, "UPDATE t SET a = 'z' WHERE id = 7", "write 0/0");
    expect_write(k, "DELETE FROM t", "write 0/2");
    expect_write(k, "PRAGMA table_info(t)", "write 0/0");
}

KIT_TEST(counters_go_on_within_a_command_and_start_anew_with_the_next, open_with_table)
{
    kit_add(k, EXECUTE("INSERT INTO t (a) VALUES ('x'), ('y')", "CREATE TABLE u (a)",
                       "INSERT INTO u SELECT last_insert_rowid() + changes()"));
    kit_add(k, EXECUTE("CREATE TABLE v (a)",
                       "INSERT INTO v SELECT last_insert_rowid() + changes() + total_changes()"));
    expect_results(k, "write 2/2; write 2/2; write 1/1", "write 0/0; write 1/1", NULL);
    expect_read(k, "SELECT (SELECT a FROM u) AS u, (SELECT a FROM v) AS v", "rows u,v | 4,0");
}

KIT_TEST(returning_answers_with_rows, open_with_table)
{
    expect_write(k, "INSERT INTO t (a) VALUES ('x') RETURNING id, a", "rows id:INTEGER,a:TEXT | 1,'x'");
    expect_answer(k, REQUEST("UPDATE t SET b = 1.5 RETURNING b"), "rows b:REAL | 1.5");
    expect_write(k, "DELETE FROM t WHERE id = 9 RETURNING id", "rows id:INTEGER");
}

KIT_TEST(a_request_answers_to_each_statement_as_what_it_is, open_with_table)
{
    expect_answer(k,
                  REQUEST("INSERT INTO t (a) VALUES ('x')", "SELECT a FROM t", "SELECT a FROM nowhere", "",
                          "-- nothing", "SELECT count(*) FROM t"),
                  "write 1/1; rows a:TEXT | 'x'; error no such table: nowhere; empty; rows count(*) | 1");
}

KIT_TEST(an_empty_statement_has_no_item_and_a_comment_an_empty_one, open_with_table)
{
    expect_write(k, "", "");
    expect_write(k, "-- nothing", "empty");
    expect_answer(k, QUERY(" /* nothing */ ; ; "), "empty");
    expect_read(k, "-- nothing", "empty");
}

KIT_TEST(several_statements_in_a_string_all_run_and_the_last_answers, open_with_table)
{
    expect_write(k, "INSERT INTO t (a) VALUES ('x'); INSERT INTO t (a) VALUES ('y'), ('z'); -- done",
                 "write 3/2");
    expect_answer(k, REQUEST("SELECT 1 AS n; DELETE FROM t WHERE id = 1;"), "write 0/1");
    expect_answer(k, QUERY("SELECT 1 AS n; SELECT a FROM t"), "rows a:TEXT | 'y' | 'z'");
    expect_answer(k, QUERY("SELECT 1 AS n; SELECT a FROM nowhere"), "error no such table: nowhere");
    expect_read(k, "SELECT a FROM t; SELECT 2 AS n", "rows n | 2");
}

/* If it did, the time would grow with the square of the length. */
KIT_TEST(sqlite_does_not_copy_the_rest_of_a_string_for_each_statement, open_with_table)
{
    enum { ROWS = 5000 };
    struct buf sql;
    int now, highest;
    buf_init(&sql, 1024 * 1024);
    for (unsigned i = 0; i < ROWS; i++) {
        buf_printf(&sql, "INSERT INTO t (a) VALUES (%u); -- what is long here is the string, not its rows\n",
                   i);
    }
    buf_put_u8(&sql, 0);

    assert_int_equal(sqlite3_status(SQLITE_STATUS_MALLOC_SIZE, &now, &highest, 1), SQLITE_OK);
    expect_write(k, (char *)sql.data, "write 5000/1");
    assert_int_equal(sqlite3_status(SQLITE_STATUS_MALLOC_SIZE, &now, &highest, 1), SQLITE_OK);

    assert_in_range(highest, 1, sql.len / 2);
    buf_close(&sql);
}

KIT_TEST(a_query_that_writes_is_refused_through_the_log_and_on_a_reader, open_with_table)
{
    static const char refused[] = "error attempt to change database via query operation";

    expect_answer(k, QUERY("INSERT INTO t (a) VALUES ('x')"), refused);
    expect_answer(k, QUERY("SELECT 1; DELETE FROM t"), refused);
    expect_read(k, "INSERT INTO t (a) VALUES ('x')", refused);
    expect_read(k, "CREATE TABLE IF NOT EXISTS t (a)", refused);
    expect_read(k, "SELECT count(*) FROM t", "rows count(*) | 0");
}

KIT_TEST(explain_only_reads_whatever_it_explains, open_with_table)
{
    expect_read(k, "EXPLAIN QUERY PLAN DELETE FROM t", "rows ...");
    expect_read(k, "EXPLAIN DELETE FROM t", "rows ...");
    expect_write(k, "EXPLAIN DELETE FROM t", "write 0/0");
}

KIT_TEST(values_keep_their_types_and_bytes, open_with_table)
{
    expect_read(
        k,
        "SELECT NULL, 9223372036854775807, -9223372036854775808, 2.0, 1e300, '', 'grün', "
        "x'', x'00ff', zeroblob(2)",
        "rows NULL,9223372036854775807,-9223372036854775808,2.0,1e300,'','grün',x'',x'00ff',zeroblob(2) | "
        "NULL,9223372036854775807,-9223372036854775808,2,1.0000000000000001e+300,'','grün',x'',x'00ff',x'"
        "0000'");
}

KIT_TEST(a_query_without_rows_still_has_its_columns, open_with_table)
{
    expect_read(k, "SELECT id, a, b + 1 AS c FROM t", "rows id:INTEGER,a:TEXT,c");
}

KIT_TEST(pragmas_that_only_read_pass, open_with_table)
{
    expect_read(k, "SELECT name FROM pragma_table_info('t')", "rows name | 'id' | 'a' | 'b'");
    expect_read(k, "PRAGMA table_info(t)", "rows cid...");
    expect_answer(k, REQUEST("PRAGMA index_list(t)"), "rows seq...");
    expect_answer(k, REQUEST("PRAGMA foreign_key_list(t)"), "rows id...");
}

/* One statement with parameters: "name=value" sets by name, any other text is positional. */
static struct buf bound(const char *sql, const char *const *parameters)
{
    struct buf b;
    uint32_t n = 0;

    while (parameters[n] != NULL) {
        n++;
    }
    buf_init(&b, SIZE_MAX);
    command_put_sql(&b, COMMAND_SQL_REQUEST, 0, 1);
    command_put_statement(&b, sql, strlen(sql), n);
    for (; *parameters != NULL; parameters++) {
        const char *equals = strchr(*parameters, '=');
        struct value v = {.type = VALUE_TEXT, .bytes = kit_cursor(equals ? equals + 1 : *parameters)};

        command_put_parameter(&b, *parameters, equals ? (size_t)(equals - *parameters) : 0, &v);
    }
    return b;
}

#define BOUND(sql, ...) bound(sql, (const char *const[]){__VA_ARGS__, NULL})

KIT_TEST(parameters_are_bound_by_position_and_by_name, open_with_table)
{
    expect_answer(k, BOUND("SELECT ? AS x, ? AS y", "a", "b"), "rows x,y | 'a','b'");
    expect_answer(k, BOUND("SELECT :k AS x, @k AS y, $k AS z", "k=v"), "rows x,y,z | 'v','v','v'");
    expect_answer(k, BOUND("SELECT ? AS x, :k AS y", "a", "k=v"), "rows x,y | 'a','v'");
    expect_answer(k, BOUND("SELECT :k AS x, ? AS y", "k=v", "a"), "rows x,y | 'v','a'");
    expect_answer(k, BOUND("SELECT :k AS x, :l AS y", "a", "b"), "rows x,y | 'a','b'");
    expect_answer(k, BOUND("SELECT ?2 AS x, ?1 AS y", "a", "b"), "rows x,y | 'b','a'");
    expect_answer(k, BOUND("SELECT :k AS x, :k AS y", "k=1", "k=2"), "rows x,y | '2','2'");
    expect_answer(k, BOUND("SELECT :k AS x", "k=1", "other=2"), "rows x | '1'");
}

KIT_TEST(too_few_parameters_are_an_error_and_extra_ones_are_not, open_with_table)
{
    expect_answer(k, BOUND("SELECT ?, ?", "a"), "error not enough args to execute query: want 2 got 1");
    expect_answer(k, BOUND("SELECT :a, :b", "a=1"),
                  "error not enough args to execute query: want 2 got 1: no value for :b");
    expect_answer(k, BOUND("SELECT :a, :b", "a=1", "c=2"),
                  "error not enough args to execute query: want 2 got 2: no value for :b");
    expect_answer(k, BOUND("SELECT ? AS x", "a", "b"), "rows x | 'a'");
    expect_answer(k, BOUND("SELECT 1 AS x", "a"), "rows x | 1");
    expect_answer(k, REQUEST("SELECT ? AS x, :y AS y"),
                  "error not enough args to execute query: want 2 got 0");
}

KIT_TEST(statements_of_one_string_share_its_parameters, open_with_table)
{
    expect_answer(k, BOUND("INSERT INTO t (a) VALUES (?); SELECT a, ? AS x FROM t", "a", "b"),
                  "rows a:TEXT,x | 'a','b'");
    expect_answer(k, BOUND("DELETE FROM t WHERE a = :k; SELECT :k AS x", "k=a"), "rows x | 'a'");
    expect_answer(k, BOUND("INSERT INTO t (a) VALUES (?); SELECT ?", "a"),
                  "error not enough args to execute query: want 1 got 0 (statement 2)");
    expect_read(k, "SELECT count(*) FROM t", "rows count(*) | 0");
}

KIT_TEST(every_type_of_parameter_arrives_as_it_was_sent, open_with_table)
{
    const struct value values[] = {
        {.type = VALUE_NULL},
        {.type = VALUE_INTEGER, .integer = INT64_MAX},
        {.type = VALUE_REAL, .real = 0.5},
        {.type = VALUE_TEXT, .bytes = cursor_of("a\0b", 3)},
        {.type = VALUE_TEXT, .bytes = cursor_of("", 0)},
        {.type = VALUE_BLOB, .bytes = cursor_of("\0\1", 2)},
        {.type = VALUE_BLOB, .bytes = cursor_of(NULL, 0)},
    };
    static const char sql[] = "SELECT ?1 AS a, ?2 AS b, ?3 AS c, hex(?4) AS d, ?5 AS e, ?6 AS f, ?7 AS g";
    struct buf b;
    buf_init(&b, SIZE_MAX);
    command_put_sql(&b, COMMAND_SQL_REQUEST, 0, 1);
    command_put_statement(&b, sql, strlen(sql), 7);
    for (size_t i = 0; i < 7; i++) {
        command_put_parameter(&b, NULL, 0, &values[i]);
    }

    expect_answer(k, b, "rows a,b,c,d,e,f,g | NULL,9223372036854775807,0.5,'610062','',x'0001',x''");
}

KIT_TEST(errors_are_in_sqlites_own_words, open_with_table)
{
    expect_write(k, "INSERT INTO t (nope) VALUES (1)", "error table t has no column named nope");
    expect_write(k, "SELEC 1", "error near \"SELEC\": syntax error");
    expect_write(k, "SELECT 'open", "error unrecognized token: \"'open\"");
    expect_write(k, "INSERT INTO t (id) VALUES ('text')", "error datatype mismatch");
    expect_answer(k, REQUEST("SELECT abs(-9223372036854775808)"), "error integer overflow");
}

KIT_TEST(a_contradiction_that_a_client_made_does_not_stop_the_node, open_with_table)
{
    RUN(k, "CREATE VIRTUAL TABLE f USING fts5(a, content='t', content_rowid='id')",
        "INSERT INTO t (a) VALUES ('never indexed')");

    expect_write(k, "INSERT INTO f (f, rank) VALUES ('integrity-check', 1)",
                 "error database disk image is malformed");

    expect_write(k, "INSERT INTO t (a) VALUES ('more')", "write 2/1");
}

KIT_TEST(limits_of_sqlite_are_results, open_with_table)
{
    expect_write(k, "INSERT INTO t (a) VALUES (zeroblob(2000000000))", "error string or blob too big");
}

KIT_TEST(what_only_reads_is_what_sqlites_compiler_says, open_with_table)
{
    assert_true(kit_only_reads(k, REQUEST("SELECT * FROM t", "PRAGMA table_info(t)")));
    assert_true(kit_only_reads(k, REQUEST("EXPLAIN DELETE FROM t", "SELECT * FROM t")));
    assert_true(kit_only_reads(k, EXECUTE("", "-- nothing")));
    assert_true(kit_only_reads(k, REQUEST("WITH d AS (SELECT 1) SELECT * FROM d", "VALUES (1)")));
    assert_false(kit_only_reads(k, REQUEST("SELECT 1", "DELETE FROM t")));
    assert_false(kit_only_reads(k, REQUEST("SELECT 1; INSERT INTO t (a) VALUES (1)", "SELECT 1")));
    assert_false(kit_only_reads(k, REQUEST("CREATE TABLE IF NOT EXISTS t (a)", "")));
}

KIT_TEST(what_does_not_compile_here_may_write_elsewhere, open_with_table)
{
    assert_false(kit_only_reads(k, REQUEST("INSERT INTO not_yet_here VALUES (1)", "")));
    assert_false(kit_only_reads(k, REQUEST("SELECT * FROM nowhere", "")));
}
