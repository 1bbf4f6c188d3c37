#include "tests/unit/storage/behind.h"
#include "tests/unit/storage/kit.h"

static void open_with_table(struct kit *k)
{
    kit_open_file(k);
    kit_execute(k, "CREATE TABLE t (id INTEGER PRIMARY KEY)");
}

KIT_TEST(a_command_that_fails_does_not_touch_its_neighbours, open_with_table)
{
    kit_add(k, EXECUTE("INSERT INTO t VALUES (1)"));
    kit_add(k, EXECUTE("INSERT INTO t VALUES (2), (1)"));
    kit_add(k, EXECUTE("not sql"));
    kit_add(k, put_command("ns", "key", "value", KV_IF_PRESENT, 0));
    kit_add(k, EXECUTE("INSERT INTO t VALUES (3)"));
    expect_results(k, "write 1/1", "error UNIQUE constraint failed: t.id", "error near \"not\": syntax error",
                   "put refused v0", "write 3/1", NULL);
    expect_read(k, "SELECT id FROM t", "rows id:INTEGER | 1 | 3");
}

KIT_TEST(a_statement_that_fails_changes_nothing_and_the_others_stand, open_with_table)
{
    expect_answer(k,
                  EXECUTE("INSERT INTO t VALUES (1)", "INSERT OR FAIL INTO t VALUES (2), (1)",
                          "INSERT INTO t VALUES (3)"),
                  "write 1/1; error UNIQUE constraint failed: t.id; write 3/1");
    expect_read(k, "SELECT id FROM t", "rows id:INTEGER | 1 | 3");
}

KIT_TEST(a_single_statement_that_keeps_rows_before_its_failure_keeps_none, open_with_table)
{
    expect_write(k, "INSERT OR FAIL INTO t VALUES (2), (2)", "error UNIQUE constraint failed: t.id");

    expect_read(k, "SELECT id FROM t", "rows id:INTEGER");
}

KIT_TEST(several_statements_in_one_string_are_done_together_or_not, open_with_table)
{
    expect_write(k, "INSERT INTO t VALUES (1); INSERT INTO t VALUES (1)",
                 "error UNIQUE constraint failed: t.id");

    expect_read(k, "SELECT id FROM t", "rows id:INTEGER");
}

KIT_TEST(a_transaction_stops_at_its_first_failure_and_leaves_nothing, open_with_table)
{
    kit_add(k, TOGETHER("INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)"));
    kit_add(k, sql_command(COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, "INSERT INTO t VALUES (5)",
                           "SELECT * FROM nowhere", "INSERT INTO t VALUES (6)", NULL));
    kit_add(k, TOGETHER("INSERT INTO t VALUES (7)", "INSERT INTO t VALUES (8)"));
    expect_results(k, "write 1/1; error UNIQUE constraint failed: t.id",
                   "write 5/1; error no such table: nowhere", "write 7/1; write 8/1", NULL);
    expect_read(k, "SELECT id FROM t", "rows id:INTEGER | 7 | 8");
}

/* One that rolls back the whole transaction. */
static void open_with_trigger(struct kit *k)
{
    open_with_table(k);
    kit_execute(k, "CREATE TRIGGER guard BEFORE INSERT ON t WHEN NEW.id < 0"
                   " BEGIN SELECT RAISE(ROLLBACK, 'below zero'); END");
}

KIT_TEST(a_statement_that_rolls_back_everything_loses_no_neighbour, open_with_trigger)
{
    kit_add(k, EXECUTE("INSERT INTO t VALUES (1)", "CREATE TABLE u (a)"));
    kit_add(k, EXECUTE("INSERT INTO t VALUES (-1)"));
    kit_add(k, put_command("ns", "key", "value", KV_ALWAYS, 0));
    kit_add(k, EXECUTE("INSERT OR ROLLBACK INTO t VALUES (1)"));
    kit_add(k, EXECUTE("INSERT OR ROLLBACK INTO t VALUES (2)"));
    expect_results(k, "write 1/1; write 1/1", "error below zero", "put done v1",
                   "error UNIQUE constraint failed: t.id", "write 2/1", NULL);
    expect_read(k, "SELECT id FROM t", "rows id:INTEGER | 1 | 2");
    expect_read(k, "SELECT key FROM quorate_kv", "rows key:BLOB | x'6b6579'");

    kit_add(k, EXECUTE("INSERT INTO t VALUES (3)"));
    kit_add(k, EXECUTE("INSERT INTO t VALUES (4)"));
    kit_apply(k);
    assert_string_equal(kit_result(k, 1), "write 4/1");
}

KIT_TEST(a_request_whose_statement_rolls_back_everything_is_not_done_at_all, open_with_trigger)
{
    kit_add(k, EXECUTE("INSERT INTO t VALUES (1)"));
    kit_add(k, EXECUTE("INSERT INTO t VALUES (2)", "INSERT INTO t VALUES (-1)", "INSERT INTO t VALUES (3)"));
    kit_add(k, TOGETHER("INSERT INTO t VALUES (4)", "INSERT INTO t VALUES (-1)", "INSERT INTO t VALUES (5)"));
    expect_results(k, "write 1/1", "failed sql: below zero: this rolled back the whole request",
                   "write 4/1; error below zero", NULL);
    expect_read(k, "SELECT id FROM t", "rows id:INTEGER | 1");
}

KIT_TEST(a_full_text_table_that_goes_back_with_its_words_harms_nobody, kit_open_file)
{
    kit_add(k, TOGETHER("CREATE VIRTUAL TABLE f USING fts5(words)", "INSERT INTO f VALUES ('some words')",
                        "nonsense"));
    kit_add(k, put_command("ns", "key", "value", KV_ALWAYS, 0));
    kit_add(k, EXECUTE("CREATE TABLE t (a UNIQUE)", "INSERT INTO t VALUES (1), (2)"));
    expect_results(k, "write 10/1; write 1/1; error near \"nonsense\": syntax error", "put done v1",
                   "write 0/0; write 2/2", NULL);
    expect_read(k, "SELECT * FROM f", "error no such table: f");
}

KIT_TEST(a_full_text_table_that_cannot_be_saved_fails_its_own_command, kit_open_file)
{
    k->damaged = true;
    RUN(k, "CREATE VIRTUAL TABLE f USING fts5(words)", "INSERT INTO f VALUES ('some words')");
    kit_stop(k);
    /* The row that says where its parts are: read only when it writes what it holds in memory. */
    behind_run(NULL, k->path, "UPDATE f_data SET block = x'00' WHERE id = 10");
    kit_start(k);

    kit_add(k, put_command("ns", "key", "value", KV_ALWAYS, 0));
    kit_add(k, EXECUTE("INSERT INTO f VALUES ('more words')"));
    kit_add(k, put_command("ns", "key", "value", KV_ALWAYS, 0));
    expect_results(k, "put done v1", "failed sql: ...", "put done v2", NULL);
}

KIT_TEST(a_deferred_constraint_fails_its_own_command, kit_open_file)
{
    k->config.foreign_keys = true;
    kit_reopen(k);
    RUN(k, "CREATE TABLE parent (id INTEGER PRIMARY KEY)",
        "CREATE TABLE child (p REFERENCES parent DEFERRABLE INITIALLY DEFERRED)");

    kit_add(k, EXECUTE("INSERT INTO child VALUES (1)"));
    kit_add(k, EXECUTE("INSERT INTO child VALUES (2)", "INSERT INTO parent VALUES (2)"));
    kit_add(k, TOGETHER("INSERT INTO child VALUES (3)", "INSERT INTO parent VALUES (3)"));
    kit_add(k, TOGETHER("INSERT INTO child VALUES (4)", "INSERT INTO parent VALUES (5)"));
    expect_results(k, "error FOREIGN KEY constraint failed", "error FOREIGN KEY constraint failed; write 2/1",
                   "write 1/1; write 3/1", "failed sql: FOREIGN KEY constraint failed", NULL);
    expect_read(k, "SELECT p FROM child", "rows p | 3");
}

KIT_TEST(foreign_keys_are_not_enforced_unless_asked_for, kit_open_file)
{
    RUN(k, "CREATE TABLE parent (id INTEGER PRIMARY KEY)", "CREATE TABLE child (p REFERENCES parent)");

    expect_write(k, "INSERT INTO child VALUES (1)", "write 1/1");
}

KIT_TEST(what_would_leave_the_transaction_or_the_file_is_refused, open_with_table)
{
    const char *const refused[] = {
        "BEGIN",
        "COMMIT",
        "ROLLBACK",
        "SAVEPOINT s",
        "RELEASE quorate_command",
        "ROLLBACK TO quorate_command",
        "ATTACH ':memory:' AS other",
        "VACUUM",
        "/* c */ -- d\n vacuum INTO '/tmp/copy'",
        "PRAGMA locking_mode = EXCLUSIVE",
        "CREATE TEMP TABLE x (a)",
        "INSERT INTO quorate_state VALUES ('a', 1)",
        "UPDATE quorate_kv SET version = 1",
        "DROP TABLE quorate_kv",
        "CREATE TABLE quorate_mine (a)",
        "CREATE TABLE x (a REFERENCES quorate_kv)",
        "ALTER TABLE t RENAME TO quorate_t",
    };
    struct store_position before = kit_position(k), after;

    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        const char *shown = kit_execute(k, refused[i]);
        if (strncmp(shown, "error ", 6) != 0 || strstr(shown, "not authorized") != NULL) {
            fail_msg("%s: %s", refused[i], shown);
        }
    }
    expect_write(k, "VACUUM", "...outside of transactions...");
    expect_write(k, "VACUUM INTO 'x'", "...quorate dump...");

    after = kit_position(k);
    assert_memory_equal(after.digest, before.digest, DIGEST_BYTES);
    expect_read(k, "SELECT count(*) FROM quorate_kv", "rows count(*) | 0");
}

KIT_TEST(a_result_over_the_limit_is_an_error_and_undoes_its_command, kit_open_file)
{
    k->config.result_max = STORE_RESULT_MIN;
    kit_reopen(k);
    kit_execute(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, b)");

    kit_add(k, EXECUTE("INSERT INTO t (b) VALUES (zeroblob(60000)) RETURNING b"));
    kit_add(k, EXECUTE("INSERT INTO t (b) VALUES (zeroblob(70000)) RETURNING b"));
    kit_add(
        k, REQUEST("INSERT INTO t (b) VALUES (1)", "SELECT zeroblob(70000)", "INSERT INTO t (b) VALUES (2)"));
    kit_apply(k);

    assert_true(k->results.len > 60000);
    for (unsigned i = 1; i < 3; i++) {
        assert_string_equal(kit_result(k, i),
                            "failed too_big: the result is larger than the limit of 65536 bytes");
    }
    expect_read(k, "SELECT id, length(b) FROM t", "rows id:INTEGER,length(b) | 1,60000");
}

KIT_TEST(no_room_for_results_is_an_error_and_applies_nothing, kit_open_file)
{
    struct error e;
    k->results.max = 10;

    kit_add(k, EXECUTE("CREATE TABLE t (id)"));

    assert_int_equal(kit_try(k, &e), Q_TOO_BIG);
    assert_int_equal(k->results.len, 0);
    assert_int_equal(kit_position(k).index, 0);
    k->results.max = SIZE_MAX;
    expect_results(k, "write 0/0", NULL);
}

KIT_TEST(a_command_of_a_newer_version_stops_this_node, kit_open_file)
{
    struct buf b = get_command("ns", "key");
    struct error e;
    b.data[1] = 200;
    kit_add(k, put_command("ns", "key", "value", KV_ALWAYS, 0));
    kit_add(k, b);

    must_fail(kit_try(k, &e), &e, Q_MISMATCH, "entry 1: command 1: unknown command 200");

    assert_int_equal(k->results.len, 0);
    assert_int_equal(kit_position(k).index, 0);
    expect_read(k, "SELECT count(*) FROM quorate_kv", "rows count(*) | 0");
}

KIT_TEST(a_command_that_breaks_a_bound_gets_an_error_result, kit_open_file)
{
    kit_add(k, get_command("a/b", "key"));
    kit_add(k, put_command("ns", "key", "value", KV_ALWAYS, 0));

    expect_results(k, "failed invalid: a namespace holds only letters, digits, '_', '.' and '-'",
                   "put done v1", NULL);
}
