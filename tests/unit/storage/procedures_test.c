/* CALL, and the functions that procedures are made of. The rules of the stores: stores_test.c. */
#include <sqlite3.h>

#include "tests/unit/storage/kit.h"

static void set_up(struct kit *k)
{
    kit_open_file(k);
    k->time_ms = 1800000000000;
    RUN(k, "CREATE TABLE stored_procedures(name TEXT PRIMARY KEY, parameters TEXT, body TEXT)",
        "CREATE TABLE t(a UNIQUE, b, c, d)");
}

static void define(struct kit *k, const char *name, const char *parameters, const char *body)
{
    char *sql = sqlite3_mprintf("REPLACE INTO stored_procedures VALUES(%Q, %Q, %Q)", name, parameters, body);

    expect_write(k, sql, "...write...");
    sqlite3_free(sql);
}

KIT_TEST(a_procedure_has_what_it_is_given_and_else_its_defaults, set_up)
{
    define(k, "add", "a, b = 2,c=null, d='it''s, 1.5', e=5m, f=-1.5", "SELECT :a, :b, :c, :d, :e, :f");
    expect_write(k, "CALL add(1)", "... | 1,2,NULL,'it's, 1.5','5m',-1.5");
    expect_write(k, "CALL add(1 + 1, '7', 'x')", "... | 2,7,'x','it's, 1.5','5m',-1.5");
    expect_write(k, "call \"add\" ( (SELECT 5), NULL, 'seven' ) ;",
                 "... | 5,NULL,'seven','it's, 1.5','5m',-1.5");
    expect_write(k, "CALL add", "error ...needs...");
    expect_write(k, "CALL add()", "error ...needs...");
    expect_write(k, "CALL add(1, 2, 3, 4, 5, 6, 7)", "error ...7...");
    expect_write(k, "CALL add(1", "error ...CALL...");
    expect_write(k, "CALL add 1", "error ...CALL...");
    expect_write(k, "CALL addd(1)", "error ...add...");
    expect_write(k, "CALL", "error ...CALL...");
}

/* The command line has text only. */
KIT_TEST(a_parameter_that_is_a_number_takes_numbers_also_as_text, set_up)
{
    define(k, "f", "a number, b number=null, c=1, d=null", "SELECT :a, :b, :c, :d");
    expect_write(k, "CALL f('-5', '1.5', '1e3', '5')", "... | -5,1.5,1000,'5'");
    expect_write(k, "CALL f('9223372036854775808', 'null')", "... | 9.2233720368547758e+18,NULL,1,NULL");
    for (const char *const *text =
             (const char *const[]){"''", "'x'", "'5-3'", "'1.2.3'", "'0x5'", "'inf'", "'5 '", "'5,6'",
                                   "'''5'''", "x'35'", "'5' || char(0)", NULL};
         *text; text++) {
        char sql[80];

        snprintf(sql, sizeof sql, "CALL f(%s)", *text);
        expect_write(k, sql, "error invalid: ...a...f...number");
        snprintf(sql, sizeof sql, "CALL f(1, 2, %s)", *text);
        expect_write(k, sql, "error invalid: ...c...f...number");
    }
    define(k, "f", "a numbers", "SELECT :a");
    expect_write(k, "CALL f(1)", "error invalid: ...numbers...");
}

KIT_TEST(a_name_ends_at_a_nul_when_it_is_looked_for_what_was_meant, set_up)
{
    RUN(k, "INSERT INTO stored_procedures VALUES('add' || char(0) || 'remove', '', 'SELECT 1')");
    expect_write(k, "CALL addd", "error not_found: there is no procedure \"addd\"; did you mean add?");
    expect_write(k, "CALL removed", "error not_found: there is no procedure \"removed\"");
}

KIT_TEST(what_the_sql_uses_are_the_parameters_if_nobody_lists_them, set_up)
{
    define(k, "add", NULL, "-- :no\nSELECT :x || ':not' || :y || :x AS a, :call > 0 AS b");
    expect_write(k, "CALL add('a', 'b')", "... | 'a:notba',1");
    define(k, "add", "x, call", "SELECT :x");
    expect_write(k, "CALL add(1, 2)", "error ...call...");
    define(k, "add", "x", "SELECT :x, :y");
    expect_write(k, "CALL add(1)", "error ...list...");
}

KIT_TEST(a_procedure_does_all_or_nothing_and_its_last_statement_answers, set_up)
{
    define(k, "two", "a",
           "INSERT INTO t(a) VALUES(:a); INSERT INTO t(a) VALUES(1); SELECT count(*) AS n FROM t");
    expect_write(k, "CALL two(0)", "rows n | 2");
    expect_write(k, "CALL two(5)", "error ...UNIQUE...");
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n | 2");
    define(k, "none", "", "-- nothing\n");
    expect_write(k, "CALL none", "empty");
}

KIT_TEST(a_changed_procedure_counts_at_once_also_when_the_change_is_undone, set_up)
{
    define(k, "f", "", "SELECT 1 AS n");
    expect_write(k, "CALL f", "rows n | 1");
    kit_add(k, sql_command(COMMAND_SQL_REQUEST, COMMAND_TRANSACTION,
                           "UPDATE stored_procedures SET body = 'SELECT 2 AS n'", "CALL f",
                           "INSERT INTO missing VALUES(1)", NULL));
    kit_apply(k);
    assert_says(kit_result(k, 0), "rows n | 2; error");
    expect_write(k, "CALL f", "rows n | 1");
    expect_read(k, "CALL f", "rows n | 1");
    define(k, "f", "", "SELECT 3 AS n");
    expect_read(k, "CALL f", "rows n | 3");
    kit_execute(k, "DROP TABLE stored_procedures");
    expect_write(k, "CALL f", "error ...not_found...");
}

KIT_TEST(procedures_follow_the_tables_that_they_use, set_up)
{
    define(k, "f", "", "SELECT * FROM t");
    kit_execute(k, "INSERT INTO t VALUES(1, 2, 3, 4)");
    expect_write(k, "CALL f", "rows a,b,c,d | 1,2,3,4");
    kit_execute(k, "ALTER TABLE t DROP COLUMN d");
    expect_write(k, "CALL f", "rows a,b,c | 1,2,3");
    kit_execute(k, "DROP TABLE t");
    expect_write(k, "CALL f", "error ...no such table...");
    kit_execute(k, "CREATE TABLE t(z)");
    expect_write(k, "CALL f", "rows z");
}

KIT_TEST(a_reader_runs_what_only_reads, set_up)
{
    define(k, "f", "a", "INSERT INTO t(a) VALUES(:a)");
    expect_read(k, "CALL f(1)", "...error...");
    expect_read(k, "SELECT count(*) AS n FROM t", "rows n | 0");
    expect_read(k, "CALL queue.put('q', 1)", "...not_found...");
}

KIT_TEST(a_reader_knows_a_store_that_was_made_since_it_was_opened, set_up)
{
    assert_false(kit_only_reads(k, REQUEST("CALL log.read('l')"))); /* it is still to be made */
    kit_execute(k, "CALL log.append('l', 'a')");
    assert_true(kit_only_reads(k, REQUEST("CALL log.read('l')")));
}

KIT_TEST(many_procedures_stay_apart, set_up)
{
    char name[20], body[40], expected[40];

    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 100; i++) {
            snprintf(name, sizeof name, "p%d", i);
            snprintf(body, sizeof body, "SELECT %d AS n", i);
            if (round == 0) {
                define(k, name, "", body);
            }
            snprintf(body, sizeof body, "CALL p%d", i);
            snprintf(expected, sizeof expected, "rows n | %d", i);
            expect_write(k, body, expected);
        }
    }
}

KIT_TEST(ids_grow_with_the_clock_and_without_it_and_are_given_back_with_what_failed, set_up)
{
    const char ids[] = "SELECT next_id() / 1024 - now_ms() AS ms, next_id() % 1024 AS n";

    expect_write(k, "CALL f", "error not_found: there is no procedure \"f\"");
    define(k, "f", "", ids);
    expect_write(k, "CALL f", "rows ms,n | 0,1");
    k->time_ms -= 10000000;
    expect_write(k, "CALL f", "rows ms,n | 9999000,3");
    k->time_ms += 20000000;
    define(k, "g", "", "CREATE TABLE ids AS SELECT next_id() AS id; SELECT assert(0, 'conflict', 'no')");
    expect_write(k, "CALL g", "error ...conflict: no...");
    expect_write(k, "CALL f", "rows ms,n | 0,1");
    expect_read(k, "SELECT next_id()", "...error...");
}

KIT_TEST(durations_are_read_as_people_write_them, set_up)
{
    expect_read(k,
                "SELECT ms('30s') a, ms('1.5h') b, ms('-2m') c, ms(250) d, ms(NULL) e, ms('7d') f, "
                "ms('20ms') g, ms('0') h",
                "rows a,b,c,d,e,f,g,h | 30000,5400000,-120000,250,NULL,604800000,20,0");
    for (const char *const *text = (const char *const[]){"", "s", "5 s", "5x", "60", "-0.5", "0x5s", "1e3s",
                                                         "5s5", "1e400", "99999999999999999999d", NULL};
         *text; text++) {
        char sql[80];

        snprintf(sql, sizeof sql, "SELECT ms('%s')", *text);
        expect_read(k, sql, "error invalid...");
    }
}

/* What the authorizer cannot see: a client's row could stop the store's own statements, on every node. */
KIT_TEST(a_body_may_do_no_more_than_a_request, set_up)
{
    define(k, "f", "", "CREATE TABLE mine(a REFERENCES quorate_kv(key))");
    expect_write(k, "CALL f", "error ...reserved...");
    define(k, "f", "", "SELECT 1; ALTER TABLE t RENAME TO quorate_mine");
    expect_write(k, "CALL f", "error ...reserved...");
    define(k, "f", "", "CREATE VIRTUAL TABLE mine USING fts5(a, tokenize = 'foreign')");
    expect_write(k, "CALL f", "error ...tokenizer...");
    expect_read(k, "SELECT count(*) AS n FROM sqlite_schema WHERE name = 'mine'", "rows n | 0");
}

KIT_TEST(a_call_has_the_budget_of_its_request, set_up)
{
    define(k, "f", "",
           "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c");
    k->budget = 20;
    expect_write(k, "CALL f", "failed busy...");
    expect_write(k, "SELECT 1", "write 0/0");
}
