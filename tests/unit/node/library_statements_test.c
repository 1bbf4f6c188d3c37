/* Connections and statements of the public API. Where they promise to be as SQLite, SQLite is asked, too. */
#include <pthread.h>
#include <semaphore.h>
#include <sqlite3.h>

#include "node/node.h"
#include "tests/unit/node/connected.h"

#define INSERT "INSERT INTO t DEFAULT VALUES"
/* 12 MB, as 120 rows of i and a text that begins with i. */
#define LARGE_READ                                                                                           \
    "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 120) SELECT i, i || "        \
    "hex(zeroblob(50000)) FROM n"

/* ---- as in SQLite ---- */

static void expect_same_value(struct quorate_stmt *ours, sqlite3_stmt *theirs, int i)
{
    assert_int_equal(quorate_column_type(ours, i), sqlite3_column_type(theirs, i));
    assert_int_equal(quorate_column_int64(ours, i), sqlite3_column_int64(theirs, i));
    assert_int_equal(quorate_column_int(ours, i), sqlite3_column_int(theirs, i));
    double real = quorate_column_double(ours, i), expected = sqlite3_column_double(theirs, i);
    assert_false(real < expected || real > expected);
    assert_int_equal(quorate_column_blob(ours, i) == NULL, sqlite3_column_blob(theirs, i) == NULL);
    const unsigned char *text = sqlite3_column_text(theirs, i);
    assert_int_equal(quorate_column_bytes(ours, i), sqlite3_column_bytes(theirs, i));
    assert_int_equal(quorate_column_text(ours, i) == NULL, text == NULL);
    if (text != NULL) {
        assert_memory_equal(quorate_column_text(ours, i), text, (size_t)sqlite3_column_bytes(theirs, i) + 1);
    }
}

CONNECTED_TEST(values_are_converted_as_by_sqlite)
{
    const char *sql =
        "SELECT NULL, 7, -9223372036854775808, 4294967301, 1.5, -2.0, 1e300, -1e999, 1.0 / 3, '', "
        "'12 apples', ' -3.75e1x', '+.5', '1e3', '0x10', 'inf', 'nan', '99999999999999999999', "
        "'a' || char(0) || 'b', x'', x'3432', x'00ff'";
    struct quorate_stmt *ours = prepare(c->db, sql);
    sqlite3_stmt *theirs;
    sqlite3 *db;
    sqlite3_open(":memory:", &db);
#ifdef SQLITE_DBCONFIG_FP_DIGITS /* a real as text keeps the digits that it had before SQLite 3.53 */
    sqlite3_db_config(db, SQLITE_DBCONFIG_FP_DIGITS, 15, NULL);
#endif
    sqlite3_prepare_v2(db, sql, -1, &theirs, NULL);

    assert_int_equal(quorate_step(ours), sqlite3_step(theirs));

    assert_int_equal(quorate_data_count(ours), sqlite3_data_count(theirs));
    for (int i = -1; i <= sqlite3_column_count(theirs); i++) {
        expect_same_value(ours, theirs, i);
    }
    assert_int_equal(quorate_step(ours), sqlite3_step(theirs));
    expect_same_value(ours, theirs, 1);
    sqlite3_finalize(theirs);
    sqlite3_close(db);
    quorate_finalize(ours);
}

/* Prepares SQL, and steps it to its end, in both. */
static void expect_same_run(struct quorate_db *db, sqlite3 *plain, const char *sql)
{
    const char *our_tail = NULL, *their_tail = NULL;
    struct quorate_stmt *ours;
    sqlite3_stmt *theirs;
    int rc = sqlite3_prepare_v2(plain, sql, -1, &theirs, &their_tail);

    expect_code(db, quorate_prepare(db, sql, -1, &ours, &our_tail), rc);
    assert_int_equal(ours == NULL, theirs == NULL);
    assert_true(rc != SQLITE_OK || our_tail == their_tail);
    assert_int_equal(quorate_column_count(ours), sqlite3_column_count(theirs));
    assert_int_equal(quorate_bind_parameter_count(ours), sqlite3_bind_parameter_count(theirs));
    assert_true(theirs == NULL || strstr(sql, "synchronous") != NULL ||
                quorate_stmt_readonly(ours) == sqlite3_stmt_readonly(theirs));
    while (theirs != NULL && (rc == SQLITE_OK || rc == SQLITE_ROW)) {
        rc = sqlite3_step(theirs);
        expect_code(db, quorate_step(ours), rc);
        if (rc == SQLITE_ROW) {
            assert_int_equal(quorate_errcode(db), sqlite3_errcode(plain));
            expect_same_value(ours, theirs, 0);
        }
    }
    assert_int_equal(quorate_extended_errcode(db), sqlite3_extended_errcode(plain));
    assert_int_equal(quorate_finalize(ours), sqlite3_finalize(theirs));
    assert_int_equal(quorate_errcode(db), sqlite3_errcode(plain));
    assert_string_equal(quorate_errmsg(db), sqlite3_errmsg(plain));
    assert_int_equal(quorate_get_autocommit(db), sqlite3_get_autocommit(plain));
    if (rc == SQLITE_DONE) {
        assert_int_equal(quorate_last_insert_rowid(db), sqlite3_last_insert_rowid(plain));
    }
    assert_int_equal(quorate_changes(db), sqlite3_changes(plain));
}

CONNECTED_TEST(a_statement_may_begin_with_a_byte_order_mark)
{
    struct quorate_stmt *commit = prepare(c->db, "\ufeffCOMMIT");

    exec_ok(c->db, "\ufeffPRAGMA foreign_keys = ON;\n\ufeffBEGIN;" INSERT ";\ufeff");
    exec_ok(c->db, "\ufeffCREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END");
    expect_code(c->db, quorate_step(commit), QUORATE_DB_DONE);

    assert_int_equal(count_rows(c->db), 1);
    quorate_finalize(commit);
}

CONNECTED_TEST(statements_have_the_codes_messages_and_counters_of_sqlite)
{
    static const char *const script[] = {
        " -- nothing",
        "SELEC 1",
        "SELECT * FROM missing",
        "SELECT 1; SELECT 2",
        "SELECT ?3, :a, ?, :a",
        "INSERT INTO t VALUES (5, 'a'), (6, 'b')",
        "INSERT INTO t VALUES (7, 'a')",
        "INSERT INTO t VALUES ('x', 'c')",
        "UPDATE t SET x = x || '!' RETURNING x",
        "SELECT abs(-9223372036854775808)",
        "COMMIT",
        "ROLLBACK",
        "BEGIN IMMEDIATE",
        "BEGIN",
        "CREATE TABLE u (y NOT NULL)",
        "INSERT INTO u VALUES (NULL)",
        "INSERT INTO u VALUES (1)",
        "COMMIT nonsense here",
        "ROLLBACK a",
        "ROLLBACK TO",
        "BEGIN IMEDIATE",
        "RELEASE a b",
        "SAVEPOINT",
        "SAVEPOINT \"a\"\"b\"\"c\"\"d\"\"e\"\"f\"",
        "SAVEPOINT 'it''s'",
        "ROLLBACK TRANSACTION x TO SAVEPOINT [IT'S]",
        "RELEASE 'a\"b\"c\"d\"e\"f'",
        "SAVEPOINT s",
        "DELETE FROM t",
        "INSERT INTO missing VALUES (1)",
        "CREATE TABLE u (y)",
        "UPDATE u SET y = NULL",
        "ROLLBACK TO s",
        "RELEASE s",
        "END",
        "SAVEPOINT outer_one",
        "INSERT INTO u VALUES (2)",
        "RELEASE outer_one",
        "BEGIN",
        "DROP TABLE u",
        "SELECT * FROM u",
        "ROLLBACK",
        "BEGIN",
        "INSERT OR ROLLBACK INTO u VALUES (NULL)",
        "WITH v AS (VALUES (3)) INSERT INTO u SELECT * FROM v",
        "SELECT y FROM u ORDER BY y",
        "PRAGMA user_version = 3",
        "PRAGMA user_version",
        "PRAGMA table_info(t)",
        "PRAGMA foreign_keys = ON",
        "PRAGMA synchronous = OFF",
        "ANALYZE",
        "REINDEX",
        "VACUUM",
        "ALTER TABLE u RENAME TO w",
        "ALTER TABLE w RENAME TO u",
        "CREATE INDEX i ON u (y)",
        "BEGIN",
        "PRAGMA user_version = 4",
        "COMMIT",
        "CREATE TRIGGER g AFTER DELETE ON u BEGIN DELETE FROM t; END; SELECT 1",
        "SELECT count(*) FROM t",
    };
    sqlite3 *plain;
    sqlite3_open(":memory:", &plain);
    sqlite3_exec(plain, "CREATE TABLE t (id INTEGER PRIMARY KEY, x TEXT UNIQUE)", NULL, NULL, NULL);

    for (size_t i = 0; i < sizeof script / sizeof script[0]; i++) {
        expect_same_run(c->db, plain, script[i]);
    }

    assert_int_equal(quorate_total_changes(c->db), sqlite3_total_changes(plain));
    sqlite3_close(plain);
}

CONNECTED_TEST(values_stay_bound_until_they_are_cleared_and_are_released_once)
{
    struct quorate_stmt *s =
        prepare(c->db, "SELECT quote(?1) || quote(:copy) || quote(@own) || quote(?4) || quote(?5)");
    char text[] = "one";

    assert_int_equal(quorate_bind_text(s, 1, text, 2, QUORATE_STATIC), 0);
    assert_int_equal(
        quorate_bind_text(s, quorate_bind_parameter_index(s, ":copy"), text, -1, QUORATE_TRANSIENT), 0);
    assert_int_equal(quorate_bind_blob(s, 3, strdup("replaced"), 1, free), 0);
    assert_int_equal(quorate_bind_blob(s, 3, strdup("A"), 1, free), 0);
    assert_int_equal(quorate_bind_double(s, 4, 0.5), 0);
    assert_int_equal(quorate_bind_text(s, 6, strdup("refused"), -1, free), QUORATE_DB_RANGE);
    assert_int_equal(quorate_bind_int(s, quorate_bind_parameter_index(s, "copy"), 1), QUORATE_DB_RANGE);
    assert_int_equal(quorate_bind_blob(s, 5, text, -1, QUORATE_STATIC), QUORATE_DB_MISUSE);
    assert_int_equal(quorate_bind_int(s, 5, 7), 0);
    assert_int_equal(quorate_bind_blob(s, 5, text, 64 << 20, QUORATE_TRANSIENT), QUORATE_DB_TOOBIG);
    text[0] = 'i';

    assert_string_equal(quorate_bind_parameter_name(s, 3), "@own");
    for (int run = 0; run < 2; run++) {
        next_number(s);
        assert_string_equal((const char *)quorate_column_text(s, 0), "'in''one'X'41'0.5NULL");
        assert_int_equal(quorate_bind_null(s, 1), QUORATE_DB_MISUSE);
        assert_int_equal(quorate_reset(s), 0);
    }
    quorate_clear_bindings(s);
    next_number(s);
    assert_string_equal((const char *)quorate_column_text(s, 0), "NULLNULLNULLNULLNULL");
    quorate_finalize(s);
}

CONNECTED_TEST(a_statement_has_the_columns_of_its_table_after_that_has_changed)
{
    struct quorate_stmt *s = prepare(c->db, "SELECT * FROM t");
    const char *name = quorate_column_name(s, 1);
    assert_string_equal(quorate_column_decltype(s, 1), "TEXT");
    assert_int_equal(quorate_step(s), QUORATE_DB_DONE);
    assert_string_equal(name, "x");

    exec_ok(c->db, "ALTER TABLE t ADD COLUMN y DEFAULT 9; " INSERT);

    assert_int_equal(next_number(s), 1);
    assert_int_equal(quorate_column_int(s, 2), 9);
    assert_null(quorate_column_decltype(s, 2));
    exec_ok(c->db, "DROP TABLE t");
    assert_int_equal(quorate_step(s), QUORATE_DB_DONE);
    assert_int_equal(quorate_step(s), QUORATE_DB_ERROR);
    assert_int_equal(quorate_reason(quorate_db_error(c->db)), QUORATE_NO_SUCH_TABLE);
    assert_int_equal(quorate_step(s), QUORATE_DB_ERROR);
    assert_int_equal(quorate_finalize(s), QUORATE_DB_ERROR);
}

static int insert_until_three(void *db, int columns, char **values, char **names)
{
    assert_int_equal(columns, 2);
    assert_string_equal(names[1], "x");
    assert_null(values[1]);
    exec_ok(db, INSERT);
    return strcmp(values[0], "3") == 0;
}

CONNECTED_TEST(exec_gives_rows_to_a_callback_that_may_write_and_end_it)
{
    char *message, **table, *sql = quorate_mprintf("SELECT %Q AS a, NULL AS b; VALUES (1.0, 2)", "it's");
    int rows, columns;
    exec_ok(c->db, INSERT ";" INSERT ";" INSERT ";" INSERT);

    int rv = quorate_exec(c->db, "SELECT * FROM t; DELETE FROM t", insert_until_three, c->db, &message);

    assert_int_equal(rv, QUORATE_DB_ABORT);
    assert_string_equal(message, quorate_errmsg(c->db));
    quorate_free(message);
    assert_int_equal(exec(c->db, "INSERT INTO t VALUES (?, ?); wrong; " INSERT), QUORATE_DB_ERROR);
    assert_int_equal(count_rows(c->db), 4 + 3 + 1);
    assert_int_equal(quorate_get_table(c->db, sql, &table, &rows, &columns, &message), 0);
    assert_true(rows == 2 && columns == 2 && message == NULL && table[3] == NULL);
    assert_string_equal(table[1], "b");
    assert_string_equal(table[2], "it's");
    assert_string_equal(table[4], "1.0");
    quorate_free_table(table);
    quorate_free(sql);
    assert_int_equal(quorate_get_table(c->db, "SELECT 1; SELECT 1, 2", &table, NULL, NULL, NULL),
                     QUORATE_DB_ERROR);
    assert_null(table);
    sql = quorate_mprintf("%*d %lld%% %.1f %-3z|%Q", 2, 1, 2LL, 0.5, quorate_mprintf("a"), "b");
    assert_string_equal(sql, " 1 2% 0.5 a  |'b'");
    quorate_free(sql);
}

/* ---- large reads, and one state ---- */

static void expect_large_rows(struct quorate_stmt *s, int from, int to)
{
    for (int i = from; i <= to; i++) {
        assert_int_equal(next_number(s), i);
        assert_int_equal(quorate_column_bytes(s, 1), 100000 + quorate_column_bytes(s, 0));
        assert_memory_equal(quorate_column_text(s, 1), quorate_column_text(s, 0),
                            (size_t)quorate_column_bytes(s, 0));
    }
}

CONNECTED_TEST(a_large_read_on_a_thread_of_the_node_waits_in_a_file_and_lets_its_loop_write)
{
    quorate_db_close(c->db);
    embedded_stop(&c->n);
    embedded_set(&c->n, "caller-reads", "false");
    embedded_start(&c->n);
    assert_int_equal(quorate_db_open(c->n.node, &c->db), QUORATE_DB_OK);
    struct quorate_stmt *s = prepare(c->db, LARGE_READ);

    expect_large_rows(s, 1, 50);
    exec_ok(c->db, "BEGIN; " INSERT "; COMMIT");

    assert_int_equal(count_files(c, "spool/*"), 1);
    expect_large_rows(s, 51, 120);
    assert_int_equal(quorate_step(s), QUORATE_DB_DONE);
    assert_int_equal(count_files(c, "spool/*"), 0);
    expect_large_rows(s, 1, 1);
    quorate_finalize(s);
    assert_int_equal(count_files(c, "spool/*"), 0);
}

LIBRARY_TEST(on_a_full_disk_rows_wait_in_memory_up_to_its_limit)
{
    struct quorate_db *db;
    embedded_start(n);
    embedded_stop(n);
    embedded_set(n, "space-min-bytes", "1000000G");
    embedded_set(n, "caller-reads", "false"); /* otherwise the rows would need no buffer */
    embedded_start(n);
    assert_int_equal(quorate_db_open(n->node, &db), QUORATE_DB_OK);
    quorate_db_limit(db, PATIENCE_MS, NULL);

    expect_code(db, exec(db, "SELECT zeroblob(600000) FROM (" LARGE_READ ")"), QUORATE_DB_FULL);

    assert_non_null(strstr(quorate_errmsg(db), "MiB free"));
    struct quorate_stmt *s = prepare(db, LARGE_READ);
    expect_large_rows(s, 1, 120);
    quorate_finalize(s);
    quorate_db_close(db);
}

CONNECTED_TEST(statements_that_are_read_together_have_one_state)
{
    exec_ok(c->db, "CALL changes.enable('t'); " INSERT);
    struct quorate_stmt *s[] = {prepare(c->db, LARGE_READ), prepare(c->db, "SELECT count(*) FROM t"),
                                prepare(c->db, "CALL changes.position('t')"), prepare(c->db, INSERT)};

    assert_int_equal(quorate_read_together(s, 4), QUORATE_DB_MISUSE);
    expect_code(c->db, quorate_read_together(s, 3), QUORATE_DB_OK);
    assert_int_equal(count_files(c, "spool/*"), 1);
    assert_int_equal(quorate_step(s[3]), QUORATE_DB_DONE);

    assert_int_equal(next_number(s[1]), 1);
    long long position = next_number(s[2]);
    expect_large_rows(s[0], 1, 120);
    quorate_reset(s[2]);
    assert_int_equal(next_number(s[2]), position + 1);
    exec_ok(c->db, "DROP TABLE t");
    assert_int_equal(quorate_read_together(s + 1, 2), QUORATE_DB_ERROR);
    assert_true(quorate_get_autocommit(c->db));
    for (size_t i = 0; i < 4; i++) {
        quorate_finalize(s[i]);
    }
}

CONNECTED_TEST(a_transaction_that_only_reads_keeps_its_state_and_close_rolls_back)
{
    struct quorate_db *other;
    quorate_db_open(c->n.node, &other);
    exec_ok(c->db, "BEGIN READONLY");
    assert_int_equal(count_rows(c->db), 0);

    exec_ok(other, INSERT "; BEGIN; " INSERT);
    quorate_db_close(other);

    assert_int_equal(count_rows(c->db), 0);
    assert_int_equal(exec(c->db, INSERT), QUORATE_DB_READONLY);
    exec_ok(c->db, "COMMIT; " INSERT);
    assert_int_equal(count_rows(c->db), 2);
}

/* ---- waiting, and threads ---- */

static void *insert_twenty(void *db)
{
    for (int i = 0; i < 20; i++) {
        exec(db, INSERT);
    }
    return NULL;
}

CONNECTED_TEST(a_begin_cannot_wait_for_a_change)
{
    struct quorate_stmt *begin = prepare(c->db, "BEGIN");

    assert_int_equal(quorate_wait_change(begin, 0), QUORATE_DB_MISUSE);

    assert_true(quorate_get_autocommit(c->db));
    quorate_finalize(begin);
}

CONNECTED_TEST(a_query_waits_until_it_has_other_rows_while_threads_share_its_connection)
{
    struct quorate_stmt *s = prepare(c->db, "SELECT count(*) = 40 FROM t"), *write = prepare(c->db, INSERT);
    static const int cancelled = 1;
    pthread_t writers[2];
    assert_int_equal(quorate_wait_change(s, 0), QUORATE_DB_OK);
    assert_int_equal(next_number(s), 0);
    assert_int_equal(quorate_wait_change(s, 20), QUORATE_DB_DONE);

    pthread_create(&writers[0], NULL, insert_twenty, c->db);
    pthread_create(&writers[1], NULL, insert_twenty, c->db);
    int rv = quorate_wait_change(s, PATIENCE_MS);
    pthread_join(writers[0], NULL);
    pthread_join(writers[1], NULL);

    expect_code(c->db, rv, QUORATE_DB_OK);
    assert_int_equal(next_number(s), 1);
    assert_int_equal(quorate_wait_change(write, 0), QUORATE_DB_MISUSE);
    quorate_db_limit(c->db, 0, &cancelled);
    assert_int_equal(quorate_wait_change(s, UINT64_MAX), QUORATE_DB_INTERRUPT);
    quorate_finalize(write);
    quorate_finalize(s);
}

struct waiter {
    struct quorate_stmt *s;
    pthread_t thread;
    int rv;
};

static void *wait_for_ever(void *arg)
{
    struct waiter *w = arg;

    w->rv = quorate_wait_change(w->s, UINT64_MAX);
    return NULL;
}

/* The wait of the test's own thread gives the other one time to begin; nothing depends on that. */
static void start_waiter(struct waiter *w, struct quorate_db *db)
{
    struct quorate_stmt *own = prepare(db, "SELECT 1");

    w->s = prepare(db, "SELECT count(*) FROM t");
    next_number(w->s);
    pthread_create(&w->thread, NULL, wait_for_ever, w);
    next_number(own);
    quorate_wait_change(own, 50);
    quorate_finalize(own);
}

static int end_of(struct waiter *w)
{
    pthread_join(w->thread, NULL);
    quorate_finalize(w->s);
    return w->rv;
}

CONNECTED_TEST(a_wait_ends_with_its_flag_and_with_its_node)
{
    static int cancel;
    struct waiter w;
    quorate_db_limit(c->db, 0, &cancel);
    start_waiter(&w, c->db);

    __atomic_store_n(&cancel, 1, __ATOMIC_RELEASE);
    assert_int_equal(end_of(&w), QUORATE_DB_INTERRUPT);

    quorate_db_limit(c->db, 0, NULL);
    start_waiter(&w, c->db);
    embedded_stop(&c->n);
    assert_int_equal(end_of(&w), QUORATE_DB_CANTOPEN);
}

/* ---- requests without an answer ---- */

struct stall {
    struct loop_queue_item visit;
    sem_t over;
};

static void stall_loop(struct loop_queue_item *visit)
{
    while (sem_wait(&CONTAINER_OF(visit, struct stall, visit)->over) != 0) {
    }
}

/* The node's loop stands still until stall_end(). STALL lives until the node stops. */
static void stall_begin(struct connected *c, struct stall *stall)
{
    struct error e;

    stall->visit.enter = stall_loop;
    sem_init(&stall->over, 0, 0);
    assert_true(node_run_on_loop(c->n.node, &stall->visit, &e));
    quorate_db_limit(c->db, 100, NULL);
}

static void stall_end(struct connected *c, struct stall *stall)
{
    sem_post(&stall->over);
    quorate_db_limit(c->db, 0, NULL);
}

static int exec_unanswered(struct connected *c, struct stall *stall, const char *sql)
{
    stall_begin(c, stall);
    int rv = exec(c->db, sql);
    stall_end(c, stall);
    return rv;
}

/* 0: it cannot be prepared. */
static int columns_of(struct quorate_db *db, const char *sql)
{
    struct quorate_stmt *s;

    quorate_prepare(db, sql, -1, &s, NULL);
    int columns = quorate_column_count(s);
    quorate_finalize(s);
    return columns;
}

CONNECTED_TEST(a_transaction_prepares_a_statement_again_without_a_request_until_tables_change)
{
    static struct stall stall;
    exec_ok(c->db, "BEGIN");
    assert_int_equal(columns_of(c->db, "SELECT * FROM t"), 2);
    assert_int_equal(columns_of(c->db, "SELECT x FROM t"), 1);

    stall_begin(c, &stall);
    int all = columns_of(c->db, "SELECT * FROM t"), one = columns_of(c->db, "SELECT x FROM t");
    stall_end(c, &stall);

    assert_int_equal(all, 2);
    assert_int_equal(one, 1);
    exec_ok(c->db, "ALTER TABLE t ADD y");
    assert_int_equal(columns_of(c->db, "SELECT * FROM t"), 3);
    exec_ok(c->db, "COMMIT; BEGIN");
    assert_int_equal(columns_of(c->db, "SELECT * FROM t"), 3);
}

CONNECTED_TEST(a_commit_with_an_unknown_outcome_is_done_once_and_no_rollback_hides_it)
{
    static struct stall stalls[2];
    exec_ok(c->db, "BEGIN; " INSERT);

    assert_int_equal(exec_unanswered(c, &stalls[0], "COMMIT"), QUORATE_DB_IOERR);

    assert_int_equal(quorate_db_error(c->db)->code, QUORATE_UNKNOWN);
    assert_int_equal(exec(c->db, INSERT), QUORATE_DB_IOERR);
    exec_ok(c->db, "END TRANSACTION");
    assert_int_equal(count_rows(c->db), 1);
    exec_ok(c->db, "BEGIN; " INSERT);
    assert_int_equal(exec_unanswered(c, &stalls[1], "COMMIT"), QUORATE_DB_IOERR);
    assert_int_equal(exec(c->db, "ROLLBACK"), QUORATE_DB_IOERR);
    assert_true(quorate_get_autocommit(c->db));
}

CONNECTED_TEST(a_write_with_an_unknown_outcome_is_done_once_when_it_is_prepared_and_run_again)
{
    static struct stall stall;

    assert_int_equal(exec_unanswered(c, &stall, INSERT), QUORATE_DB_IOERR);
    struct quorate_stmt *s = prepare(c->db, INSERT);

    expect_code(c->db, quorate_step(s), QUORATE_DB_DONE);
    assert_int_equal(quorate_last_insert_rowid(c->db), 1);
    expect_code(c->db, quorate_step(s), QUORATE_DB_DONE);
    assert_int_equal(count_rows(c->db), 2);
    quorate_finalize(s);
}

CONNECTED_TEST(the_rest_of_a_failed_transaction_does_not_run_without_its_beginning)
{
    static struct stall stall;
    exec_ok(c->db, "BEGIN; " INSERT);

    assert_int_equal(exec_unanswered(c, &stall, "CREATE INDEX i ON t (x)"), QUORATE_DB_BUSY);

    assert_int_equal(exec(c->db, INSERT), QUORATE_DB_ABORT);
    assert_false(quorate_get_autocommit(c->db));
    assert_int_equal(exec(c->db, "COMMIT"), QUORATE_DB_ABORT);
    assert_int_equal(count_rows(c->db), 0);
    exec_ok(c->db, "BEGIN; " INSERT "; COMMIT");
}

CONNECTED_TEST(the_statements_behind_a_begin_that_has_failed_do_not_run_until_it_is_repeated)
{
    static struct stall stalls[3];

    assert_int_equal(exec_unanswered(c, &stalls[0], "BEGIN"), QUORATE_DB_BUSY);
    assert_int_equal(exec(c->db, INSERT), QUORATE_DB_ABORT);
    assert_false(quorate_get_autocommit(c->db));
    assert_int_equal(columns_of(c->db, "SELECT * FROM t"), 2);
    exec_ok(c->db, "ROLLBACK");
    assert_int_equal(count_rows(c->db), 0);

    assert_int_equal(exec_unanswered(c, &stalls[1], "SAVEPOINT s"), QUORATE_DB_BUSY);
    assert_int_equal(exec(c->db, INSERT), QUORATE_DB_ABORT);
    exec_ok(c->db, "SAVEPOINT s; " INSERT "; RELEASE s");
    assert_int_equal(count_rows(c->db), 1);

    assert_int_equal(exec_unanswered(c, &stalls[2], "BEGIN IMMEDIATE"), QUORATE_DB_BUSY);
    assert_true(quorate_get_autocommit(c->db));
}

CONNECTED_TEST(a_bind_that_succeeds_clears_the_error_and_exec_counts_parameters_as_sqlite)
{
    struct quorate_stmt *s = prepare(c->db, "SELECT ?");

    assert_int_equal(quorate_bind_int(s, 2, 7), QUORATE_DB_RANGE);
    assert_int_equal(quorate_bind_int(s, 1, 7), QUORATE_DB_OK);

    assert_int_equal(quorate_errcode(c->db), QUORATE_DB_OK);
    quorate_finalize(s);
    exec_ok(c->db, "SELECT ?, :a, :a, ?5, $x::y(z), @v, #w, $x::y(z), $x(?)");
}

CONNECTED_TEST(pragma_transactions_holds_after_a_rollback)
{
    exec_ok(c->db, "PRAGMA transactions = concurrent; BEGIN; " INSERT "; ROLLBACK");

    struct quorate_stmt *s = prepare(c->db, "PRAGMA transactions");
    assert_int_equal(quorate_step(s), QUORATE_DB_ROW);
    assert_string_equal((const char *)quorate_column_text(s, 0), "concurrent");
    quorate_finalize(s);
}

/* ---- lifetimes and misuse ---- */

CONNECTED_TEST(statements_may_outlive_their_node_and_their_connection)
{
    struct quorate_stmt *large = prepare(c->db, LARGE_READ), *small = prepare(c->db, "VALUES (1), (2), (3)");
    int rv;
    next_number(large);
    next_number(small);
    exec_ok(c->db, "BEGIN; " INSERT);

    embedded_stop(&c->n);

    assert_int_equal(count_files(c, "spool/*"), 0);
    while ((rv = quorate_step(large)) == QUORATE_DB_ROW) {
    }
    assert_int_equal(rv, QUORATE_DB_CANTOPEN);
    assert_int_equal(next_number(small), 2);
    assert_int_equal(exec(c->db, "COMMIT"), QUORATE_DB_CANTOPEN);
    assert_int_equal(quorate_db_close(c->db), QUORATE_DB_OK);
    c->db = NULL;
    assert_int_equal(quorate_step(small), QUORATE_DB_MISUSE);
    assert_null(quorate_column_text(small, 0));
    quorate_finalize(small);
    quorate_finalize(large);
}

TEST_CASE(null_in_place_of_a_connection_or_statement_gives_a_code)
{
    struct quorate_stmt *s;
    struct quorate_db *db;
    char *message, **table;
    const int codes[] = {
        quorate_db_open(NULL, &db),
        quorate_db_start(NULL, &db),
        quorate_db_start("node.conf", NULL),
        quorate_db_level(NULL, QUORATE_NONE),
        quorate_db_limit(NULL, 0, NULL),
        quorate_busy_timeout(NULL, 1),
        quorate_errcode(NULL),
        quorate_exec(NULL, "", NULL, NULL, &message),
        quorate_get_table(NULL, "", &table, NULL, NULL, NULL),
        quorate_prepare(NULL, "", -1, &s, NULL),
        quorate_step(NULL),
        quorate_read_together(NULL, 1),
        quorate_wait_change(NULL, 0),
        quorate_bind_int(NULL, 1, 1),
        quorate_bind_text(NULL, 1, strdup(""), -1, free),
        quorate_clear_bindings(NULL),
    };

    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        assert_int_equal(codes[i], QUORATE_DB_MISUSE);
    }
    assert_true(db == NULL && s == NULL && table == NULL);
    assert_string_equal(message, quorate_errmsg(NULL));
    quorate_free(message);
    assert_int_equal(
        quorate_reset(NULL) + quorate_finalize(NULL) + quorate_db_close(NULL) + quorate_changes(NULL), 0);
    assert_int_equal(quorate_column_type(NULL, 0), QUORATE_COLUMN_NULL);
    assert_null(quorate_column_name(NULL, 0));
}

TEST_CASE(a_connection_whose_node_has_not_started_names_the_cause)
{
    struct quorate_db *db;

    assert_int_equal(quorate_db_start("/nonexistent/node.conf", &db), QUORATE_DB_CANTOPEN);

    assert_int_equal(exec(db, "SELECT 1"), QUORATE_DB_CANTOPEN);
    assert_non_null(strstr(quorate_errmsg(db), "/nonexistent/node.conf"));
    assert_null(quorate_db_node(db));
    quorate_db_close(db);
}
