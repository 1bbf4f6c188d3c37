/* CALL inside of a procedure. Who may call what: rights_test.c. */
#include <sqlite3.h>

#include "storage/command/batch.h"
#include "storage/stores/procedures.h"
#include "tests/unit/storage/kit.h"

static void make_tables(struct kit *k)
{
    k->time_ms = 1800000000000;
    RUN(k, PROCEDURES_TABLE_SQL, "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)");
}

static void set_up(struct kit *k)
{
    kit_open_file(k);
    make_tables(k);
}

static void set_up_ticking(struct kit *k)
{
    kit_open_ticking(k);
    make_tables(k);
}

static void set_up_by_rules_1(struct kit *k)
{
    kit_open_file(k);
    k->command_version = COMMAND_VERSION_1;
    make_tables(k);
}

/* Its parameters are those that BODY uses. */
static void define(struct kit *k, const char *name, const char *body)
{
    char *sql = sqlite3_mprintf("REPLACE INTO stored_procedures VALUES(%Q, NULL, %Q)", name, body);

    expect_write(k, sql, "write...");
    sqlite3_free(sql);
}

/* For i from 1 to COUNT: NAME and BODY are expressions of SQL. */
static void define_each(struct kit *k, int count, const char *name, const char *body)
{
    char *sql =
        sqlite3_mprintf("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "
                        "REPLACE INTO stored_procedures SELECT %s, NULL, %s FROM n",
                        count, name, body);

    expect_write(k, sql, "write...");
    sqlite3_free(sql);
}

/* A body that has STATEMENT so many times. */
#define TIMES(count, statement) "replace(hex(zeroblob(" #count ")), '00', " statement ")"

KIT_TEST(arguments_use_the_parameters_of_the_caller_and_the_last_statement_answers, set_up)
{
    define(k, "sum", "SELECT :a + :b AS sum");
    define(k, "outer", "SELECT :x; ; /* then */ CALL sum(b => :x * 10, a => (SELECT count(*) + :y FROM t))");
    define(k, "bare", "SELECT :a, :b; CALL sum -- without arguments\n");

    expect_write(k, "CALL outer(4, 2)", "rows sum | 42");
    expect_read(k, "CALL outer(5, 3)", "rows sum | 53");
    expect_write(k, "CALL bare(1, 2)", "error invalid: sum needs...");
}

KIT_TEST(a_procedure_makes_the_stores_that_it_calls_and_keeps_its_counters, set_up)
{
    define(k, "place",
           "INSERT INTO t(a) VALUES(:a); CALL queue.put('mail', last_insert_rowid());"
           "CALL kv.put('n', 'k', last_insert_rowid()); CALL queue.put('ship', last_insert_rowid());"
           "SELECT last_insert_rowid() AS id, changes() AS n");

    expect_write(k, "CALL place('tea')", "rows id,n | 1,1");
    expect_write(k, "CALL place('milk')", "rows id,n | 2,1");

    expect_read(k, "SELECT group_concat(body) AS b FROM queue_bodies", "rows b | '1,1,2,2'");
}

KIT_TEST(each_call_has_a_number_of_its_own, set_up)
{
    define(k, "inner", "SELECT :call - :outer AS later");
    define(k, "outer",
           "CALL inner(:call) INTO :first; CALL inner(:call) INTO :second; SELECT :first a, :second b");

    expect_write(k, "CALL outer", "rows a,b | 1,2");
}

KIT_TEST(a_failure_at_any_depth_undoes_all_and_keeps_its_code, set_up)
{
    define(k, "refuse", "INSERT INTO t(a) VALUES(2); SELECT assert(0, 'conflict', 'no')");
    define(k, "middle", "CALL queue.put('q', 'x'); CALL refuse()");
    define(k, "outer", "INSERT INTO t(a) VALUES(1); CALL middle(); INSERT INTO t(a) VALUES(3)");

    expect_answer(k, EXECUTE("CALL outer", "INSERT INTO t(a) VALUES(4)"), "error conflict: no; write 1/1");

    expect_read(k, "SELECT group_concat(a) AS a FROM t", "rows a | '4'");
    expect_read(k, "SELECT * FROM queue_messages", "error no such table...");
}

KIT_TEST(a_procedure_writes_no_reserved_table_after_it_has_called_one_that_does, set_up)
{
    define(k, "f", "CALL kv.put('n', 'k', 'v'); DELETE FROM quorate_kv");

    expect_write(k, "CALL f", "error ...reserved...");
}

KIT_TEST(into_gives_names_to_the_first_row_of_an_answer, set_up)
{
    define(k, "rows", "SELECT 1, 'one' WHERE :found UNION ALL SELECT 2, 'two' WHERE :found");
    define(k, "f", "CALL rows(:found) INTO :n, :word; SELECT :n AS n, :word AS word");
    define(k, "again", "CALL rows(:n) INTO :n; CALL \"rows\" (:n) into :m ; SELECT :n + :m AS n");
    define(k, "claim", "CALL task.claim(:task, 'ada') INTO :token; CALL task.save(:task, :token, 'begun')");

    expect_write(k, "CALL f(1)", "rows n,word | 1,'one'");
    expect_read(k, "CALL f(0)", "rows n,word | NULL,NULL");
    expect_write(k, "CALL again(7)", "rows n | 2");
    expect_write(k, "CALL claim('report')", "rows version... | 1,...");
}

KIT_TEST(into_with_more_names_than_columns_fails, set_up)
{
    define(k, "one", "SELECT 1");
    define(k, "write", "INSERT INTO t(a) VALUES(1)");
    define(k, "f", "CALL one() INTO :a, :b");
    define(k, "g", "CALL write INTO :a");

    expect_write(k, "CALL f", "error invalid: ...INTO...one...(1)");
    expect_write(k, "CALL g", "error invalid: ...INTO...write...(0)");
    expect_write(k, "CALL one() INTO :a", "error invalid: ...CALL...");
}

KIT_TEST(explain_finds_what_is_wrong_with_a_call_and_runs_nothing, set_up)
{
    static const char *const cases[][2] = {
        {"CALL queue.put('q', :x); CALL add(1) INTO :id; SELECT :id", "empty"},
        {"CALL addd(1)", "error not_found: ...did you mean add?"},
        {"CALL add()", "error invalid: add needs...\"a\""},
        {"CALL add(1, 2)", "error invalid: add takes 1..."},
        {"CALL queue.put('q', 'x', dely => '1s')", "error invalid: ...did you mean delay?"},
        {"CALL add(?)", "error invalid: f uses...?..."},
        {"CALL add(nothing)", "error ...nothing..."},
        {"CALL broken()", "error no such table: gone"},
        {"CALL add(1) INTO id", "error invalid: in f, write CALL..."},
        {"CALL add(1) INTO :a,", "error invalid: in f, write CALL..."},
        {"CALL add(1) INTO :call", "error invalid: in f, write CALL..."},
        {"EXPLAIN CALL add(1)", "error invalid: in f, write CALL..."},
        {"CREATE TRIGGER x AFTER INSERT ON t BEGIN CALL add(1); END", "error invalid: in f, ...trigger"},
    };
    define(k, "add", "INSERT INTO t(a) VALUES(:a) RETURNING id");
    define(k, "broken", "SELECT * FROM gone");

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        define(k, "f", cases[i][0]);
        expect_write(k, "EXPLAIN CALL f", cases[i][1]);
    }
    RUN(k, "REPLACE INTO stored_procedures VALUES('f', '', 'SELECT :id; CALL add(1) INTO :id')");
    expect_write(k, "EXPLAIN CALL f", "error invalid: f uses :id...");
    expect_read(k, "SELECT (SELECT count(*) FROM t) + count(*) AS n FROM queue_messages", "rows n | 0");
}

KIT_TEST(no_procedure_calls_itself, set_up)
{
    define(k, "self", "CALL self()");
    define(k, "a", "CALL b()");
    define(k, "b", "CALL a()");
    define(k, "rewrites",
           "UPDATE stored_procedures SET body = 'SELECT 1' WHERE name = 'rewrites'; CALL rewrites");

    expect_write(k, "CALL self", "error invalid: the procedure self calls itself");
    expect_write(k, "EXPLAIN CALL a", "error invalid: the procedure a calls itself through b");
    expect_read(k, "CALL b", "error invalid: the procedure b calls itself through a");
    expect_write(k, "CALL rewrites", "error invalid: ...calls itself");
    assert_false(kit_only_reads(k, REQUEST("CALL a")));
}

KIT_TEST(eight_procedures_run_inside_of_each_other_and_no_more, set_up)
{
    define_each(k, 9, "'p' || i", "iif(i < 9, 'CALL p' || (i + 1), 'SELECT 9 AS n')");

    expect_write(k, "CALL p2", "rows n | 9");
    expect_write(k, "CALL p1", "error invalid: p1 has more than 8...p8...");
    expect_write(k, "EXPLAIN CALL p1", "error invalid: p1 has more than 8...");
}

KIT_TEST(a_call_makes_a_thousand_others_and_no_more, set_up)
{
    define(k, "leaf", "");
    define_each(k, 1, "'branch'", TIMES(99, "'CALL leaf;'"));
    define_each(k, 1, "'tree'", TIMES(10, "'CALL branch;'"));
    define(k, "more", "CALL tree");

    expect_write(k, "CALL tree; CALL tree", "empty");
    expect_write(k, "CALL more", "error invalid: more makes more than 1000 calls...");
    expect_write(k, "EXPLAIN CALL more", "error invalid: more makes more than 1000 calls...");
}

KIT_TEST(all_calls_share_the_instructions_of_their_request, set_up)
{
    define(k, "count",
           "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 5000) SELECT count(*) n "
           "FROM c");
    define_each(k, 1, "'many'", TIMES(100, "'CALL count;'"));
    k->budget = 20;

    expect_write(k, "CALL count", "rows n | 5000");
    expect_write(k, "CALL many", "failed busy...");
}

KIT_TEST(a_read_of_many_short_calls_ends_at_its_timeout, set_up_ticking)
{
    uint64_t index;

    define(k, "leaf", "");
    define_each(k, 1, "'many'", TIMES(900, "'CALL leaf;'"));

    assert_string_equal(kit_read(k, QUERY("CALL many"), 50, &index), "error query timeout");
}

KIT_TEST(a_caller_stays_kept_while_it_calls_more_procedures_than_are_kept, set_up)
{
    char body[40 * 2 * PROCEDURES_KEPT] = "";

    define_each(k, 2 * PROCEDURES_KEPT, "'p' || i", "'SELECT :n + 1'");
    for (int i = 1; i <= 2 * PROCEDURES_KEPT; i++) {
        snprintf(body + strlen(body), sizeof body - strlen(body), "CALL p%d(:n) INTO :n;", i);
    }
    define(k, "all", body);
    define(k, "outer", "CALL all(0) INTO :n; CALL all(:n) INTO :n; SELECT :n AS n");

    expect_write(k, "CALL outer", "rows n | 256");
    expect_read(k, "CALL outer", "rows n | 256");
}

KIT_TEST(a_call_only_reads_if_all_that_it_calls_does, set_up)
{
    define(k, "inner", "SELECT 1");
    define(k, "middle", "CALL inner() INTO :n");
    define(k, "outer", "CALL middle(); SELECT 2");
    define(k, "log", "CALL log.read('l')");
    assert_true(kit_only_reads(k, REQUEST("CALL outer")));
    assert_false(kit_only_reads(k, REQUEST("CALL log"))); /* its store is still to be made */

    define(k, "inner", "DELETE FROM t RETURNING a");
    RUN(k, "CALL log.append('l', 1)");

    assert_false(kit_only_reads(k, REQUEST("CALL outer")));
    expect_read(k, "CALL outer", "error attempt to change database...");
    assert_true(kit_only_reads(k, REQUEST("CALL log")));
}

/* One node has just started before each entry, and the other has kept all that it has compiled. */
KIT_TEST(nodes_agree_whatever_they_have_kept, set_up)
{
    static const char *const writes[] = {
        "CREATE TABLE u(a)",
        "CALL outer(1)",
        "CALL outer(1)",
        "CALL outer(2)",
        "ALTER TABLE u ADD COLUMN b DEFAULT 7",
        "CALL outer(3)",
        ("UPDATE stored_procedures SET body = body || '; SELECT :a' WHERE name = 'inner'; CALL outer(4); "
         "CALL no"),
        "CALL outer(4)",
        "DROP TABLE u",
        "INSERT INTO t(a) VALUES(5); EXPLAIN CALL outer",
        "CALL outer(6)",
        "DELETE FROM stored_procedures WHERE name = 'inner'",
        "CALL outer(7)",
    };
    struct kit *cold = test_calloc(1, sizeof *cold), *both[] = {k, cold};

    set_up(cold);
    for (size_t i = 0; i < 2; i++) {
        define(both[i], "inner", "INSERT INTO u(a) VALUES(:call + :a); SELECT count(*), * FROM u");
        define(both[i], "outer",
               "INSERT INTO t(a) VALUES(:a); CALL inner(:call) INTO :n; CALL queue.put('q', :n); CALL "
               "inner(:n)");
    }
    for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
        kit_reopen(cold);
        assert_string_equal(kit_execute(k, writes[i]), kit_execute(cold, writes[i]));
        assert_true(kit_equal(k, cold));
    }
    expect_read(k, "SELECT group_concat(a) AS a FROM t", "rows a | '1,2,3,4'");
    kit_end(cold);
    test_free(cold);
}

KIT_TEST(by_the_rules_before_a_call_in_a_procedure_is_a_syntax_error, set_up_by_rules_1)
{
    define(k, "one", "SELECT 1 AS n");
    define(k, "f", "CALL one() INTO :n; SELECT :n AS n");
    expect_write(k, "CALL f", "error invalid: f needs...\"n\"");
    expect_write(k, "CALL f(1)", "error near \"CALL\": syntax error");

    k->command_version = COMMAND_VERSION_2;

    expect_write(k, "CALL f", "rows n | 1");
}
