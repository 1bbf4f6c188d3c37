/* Reads on the calling thread, and statements that are left open between two steps. */
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "node/node.h"
#include "tests/unit/node/connected.h"

/* ROWS rows of an id and a text of 200 bytes that begins with it: many batches. */
enum { ROWS = 1000 };
#define NUMBERS(last) "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < " last ") "
#define TEXT          "printf('%-200d', i)"
#define ALL_ROWS      "SELECT id, x FROM t ORDER BY id"
#define ENDLESS       NUMBERS("1e18") "SELECT i, " TEXT " FROM n"

static void fill(struct connected *c)
{
    exec_ok(c->db, NUMBERS("1000") "INSERT INTO t SELECT i, " TEXT " FROM n");
}

static bool is_at_row(struct quorate_stmt *s, long long id)
{
    return quorate_column_int64(s, 0) == id && quorate_column_int64(s, 1) == id &&
           quorate_column_bytes(s, 1) == 200;
}

static void expect_rows(struct quorate_stmt *s, long long first, long long last)
{
    for (long long id = first; id <= last; id++) {
        expect_code(quorate_db_handle(s), quorate_step(s), QUORATE_DB_ROW);
        assert_true(is_at_row(s, id));
    }
}

static void expect_rest(struct quorate_stmt *s, long long first)
{
    expect_rows(s, first, ROWS);
    expect_code(quorate_db_handle(s), quorate_step(s), QUORATE_DB_DONE);
    quorate_finalize(s);
}

static struct quorate_stmt *open_at_first_row(struct connected *c, const char *sql)
{
    struct quorate_stmt *s = prepare(c->db, sql);

    expect_rows(s, 1, 1);
    return s;
}

static void take_snapshot(struct embedded *n)
{
    struct quorate_response *response;

    expect_ok(n, quorate_request(n->node, NULL, "POST", "/v1/snapshots", NULL, NULL, 0, &response, &n->e));
    if (response->status / 100 != 2) {
        fail_msg("status %d: %s", response->status, response->body);
    }
    quorate_response_free(response);
}

static void vacuum(struct embedded *n)
{
    embedded_forget(n);
    expect_ok(n, quorate_vacuum(n->node, PATIENCE_MS, &n->result, &n->e));
}

/* ---- no other thread ---- */

struct halt {
    struct loop_queue_item visit;
    sem_t begun, over, ended;
};

static void halt_loop(struct loop_queue_item *visit)
{
    struct halt *h = CONTAINER_OF(visit, struct halt, visit);

    sem_post(&h->begun);
    sem_wait(&h->over);
    sem_post(&h->ended);
}

static int count_reads(struct connected *c, enum quorate_level level)
{
    const struct quorate_call_options call = {.size = sizeof call, .timeout_ms = 10000};
    struct quorate_result *result = NULL;
    struct quorate_stmt *s = NULL;
    void *value = NULL;
    size_t len;
    int done = 0;

    quorate_db_level(c->db, level);
    done += exec(c->db, ALL_ROWS) == QUORATE_DB_OK;
    done += quorate_prepare(c->db, "SELECT count(*) FROM t", -1, &s, NULL) == QUORATE_DB_OK;
    done += quorate_step(s) == QUORATE_DB_ROW && quorate_column_int(s, 0) == ROWS;
    done += quorate_query_with(c->n.node, &call, level, ALL_ROWS, NULL, 0, &result, NULL) == 0;
    done += quorate_kv_get_with(c->n.node, &call, level, "ns", "k", 1, &value, &len, NULL, NULL) == 0;
    quorate_finalize(s);
    quorate_result_free(result);
    quorate_free(value);
    return done;
}

CONNECTED_TEST(a_sole_voter_reads_while_its_event_loop_stands_still)
{
    struct halt h = {.visit.enter = halt_loop};
    struct error e;
    fill(c);
    expect_ok(&c->n, quorate_kv_put(c->n.node, "ns", "k", 1, "v", 1, QUORATE_ANY_VERSION, NULL, &c->n.e));
    quorate_db_limit(c->db, 10000, NULL);
    sem_init(&h.begun, 0, 0);
    sem_init(&h.over, 0, 0);
    sem_init(&h.ended, 0, 0);
    assert_true(node_run_on_loop(c->n.node, &h.visit, &e));
    sem_wait(&h.begun);

    int done =
        count_reads(c, QUORATE_NONE) + count_reads(c, QUORATE_WEAK) + count_reads(c, QUORATE_LINEARIZABLE);

    sem_post(&h.over);
    sem_wait(&h.ended);
    assert_int_equal(done, 3 * 5);
}

CONNECTED_TEST(a_statement_that_stays_compiled_follows_its_table_and_its_connection)
{
    exec_ok(c->db, "INSERT INTO t VALUES (1, 'a')");
    struct quorate_stmt *s = prepare(c->db, "SELECT * FROM t WHERE x LIKE 'A'");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(next_number(s), 1);
        quorate_reset(s);
    }

    exec_ok(c->db, "ALTER TABLE t ADD COLUMN y");
    quorate_finalize(s);
    s = prepare(c->db, "SELECT * FROM t WHERE x LIKE 'A'");

    assert_int_equal(quorate_column_count(s), 3);
    assert_int_equal(next_number(s), 1);
    quorate_reset(s);
    exec_ok(c->db, "PRAGMA case_sensitive_like = ON");
    assert_int_equal(quorate_step(s), QUORATE_DB_DONE);
    quorate_finalize(s);
}

/* ---- open statements ---- */

CONNECTED_TEST(a_large_read_needs_no_file_and_has_one_state_while_its_loop_writes)
{
    fill(c);
    struct quorate_stmt *s = open_at_first_row(c, "SELECT id, x, zeroblob(100000) FROM t ORDER BY id");

    exec_ok(c->db, "BEGIN; DELETE FROM t WHERE id > 500; COMMIT; ALTER TABLE t RENAME x TO y");

    assert_int_equal(count_rows(c->db), 500);
    assert_int_equal(count_files(c, "spool/*"), 0);
    expect_rest(s, 2);
}

CONNECTED_TEST(an_open_statement_keeps_its_rows_through_a_snapshot_and_a_vacuum)
{
    fill(c);
    struct quorate_stmt *large = open_at_first_row(c, "SELECT id, x, zeroblob(10000) FROM t ORDER BY id");
    const unsigned char *text = quorate_column_text(large, 1);
    exec_ok(c->db, "UPDATE t SET x = x || '' WHERE id = 1; CREATE TABLE other (a)");

    take_snapshot(&c->n);
    struct quorate_stmt *small = open_at_first_row(c, ALL_ROWS);
    exec_ok(c->db, "DELETE FROM t");
    vacuum(&c->n);

    assert_int_equal(count_files(c, "spool/caller*"), 1);
    assert_memory_equal(text, "1  ", 3);
    expect_rest(large, 2);
    expect_rest(small, 2);
    assert_int_equal(count_files(c, "spool/caller*"), 0);
}

CONNECTED_TEST(more_statements_can_be_open_than_there_are_connections)
{
    enum { OPEN = 20 };
    struct quorate_stmt *s[OPEN];
    fill(c);

    for (int i = 0; i < OPEN; i++) {
        s[i] = open_at_first_row(c, ALL_ROWS);
    }

    assert_int_equal(count_rows(c->db), ROWS);
    for (int i = 0; i < OPEN; i++) {
        expect_rest(s[i], 2);
    }
}

CONNECTED_TEST(an_endless_query_returns_rows_until_it_is_cancelled)
{
    volatile int cancel = 0;
    int rv;
    quorate_db_limit(c->db, PATIENCE_MS, &cancel);
    struct quorate_stmt *s = open_at_first_row(c, ENDLESS);
    expect_rows(s, 2, ROWS);

    cancel = 1;

    for (int left = ROWS; (rv = quorate_step(s)) == QUORATE_DB_ROW; left--) {
        assert_true(left > 0);
    }
    assert_int_equal(rv, QUORATE_DB_INTERRUPT);
    assert_int_equal(quorate_reason(quorate_db_error(c->db)), QUORATE_CANCELLED);
    quorate_finalize(s);
}

CONNECTED_TEST(the_timeout_also_limits_the_search_for_a_later_row)
{
    int rv;
    quorate_db_limit(c->db, 300, NULL);
    struct quorate_stmt *s = prepare(c->db, ENDLESS " WHERE i <= 200");

    while ((rv = quorate_step(s)) == QUORATE_DB_ROW) {
    }

    expect_code(c->db, rv, QUORATE_DB_INTERRUPT);
    quorate_finalize(s);
}

CONNECTED_TEST(a_later_row_fails_with_the_code_of_sqlite_also_in_exec)
{
    fill(c);

    expect_code(c->db, exec(c->db, "SELECT x, iif(id < 900, 0, zeroblob(2e9)) FROM t ORDER BY id"),
                QUORATE_DB_TOOBIG);

    assert_non_null(strstr(quorate_errmsg(c->db), "too big"));
}

static void *read_second_half(void *s)
{
    bool is_right = true;

    for (long long id = ROWS / 2 + 1; id <= ROWS; id++) {
        is_right = is_right && quorate_step(s) == QUORATE_DB_ROW && is_at_row(s, id);
    }
    return is_right && quorate_step(s) == QUORATE_DB_DONE ? s : NULL;
}

CONNECTED_TEST(an_open_statement_can_move_to_a_thread_with_a_small_stack)
{
    pthread_attr_t small;
    pthread_t thread;
    void *done;
    fill(c);
    struct quorate_stmt *s = open_at_first_row(c, ALL_ROWS);
    expect_rows(s, 2, ROWS / 2);
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, 1024 * 1024);

    assert_int_equal(pthread_create(&thread, &small, read_second_half, s), 0);
    pthread_join(thread, &done);

    assert_non_null(done);
    pthread_attr_destroy(&small);
    quorate_finalize(s);
}

CONNECTED_TEST(a_wait_compares_all_rows_of_a_large_read)
{
    fill(c);
    struct quorate_stmt *s = open_at_first_row(c, ALL_ROWS);
    expect_rows(s, 2, ROWS);
    assert_int_equal(quorate_step(s), QUORATE_DB_DONE);

    exec_ok(c->db, "UPDATE t SET x = x || ''");
    expect_code(c->db, quorate_wait_change(s, 0), QUORATE_DB_DONE);
    exec_ok(c->db, "DELETE FROM t WHERE id = 1000");
    expect_code(c->db, quorate_wait_change(s, 0), QUORATE_DB_OK);
    expect_rows(s, 1, ROWS - 1);

    quorate_reset(s);
    expect_rows(s, 1, 1); /* the other rows of this run stay unknown */
    expect_code(c->db, quorate_wait_change(s, 0), QUORATE_DB_DONE);
    expect_rows(s, 1, 1);
    exec_ok(c->db, "DELETE FROM t WHERE id = 999");
    expect_code(c->db, quorate_wait_change(s, 0), QUORATE_DB_OK);
    quorate_finalize(s);
}

CONNECTED_TEST(a_stop_keeps_the_next_rows_of_open_statements)
{
    int rv;
    fill(c);
    struct quorate_stmt *s = open_at_first_row(c, ALL_ROWS),
                        *endless = open_at_first_row(c, NUMBERS("1e18") "SELECT i, " TEXT
                                                                        ", zeroblob(50000) FROM n");

    embedded_stop(&c->n);

    expect_rest(s, 2);
    while ((rv = quorate_step(endless)) == QUORATE_DB_ROW) {
    }
    expect_code(c->db, rv, QUORATE_DB_CANTOPEN);
    quorate_finalize(endless);
}

CONNECTED_TEST(a_stop_removes_the_file_of_a_drained_statement)
{
    fill(c);
    struct quorate_stmt *s = open_at_first_row(c, "SELECT id, x, zeroblob(5000) FROM t ORDER BY id");
    exec_ok(c->db, "DELETE FROM t");
    take_snapshot(&c->n);
    assert_int_equal(count_files(c, "spool/caller*"), 1);

    embedded_stop(&c->n);

    assert_int_equal(count_files(c, "spool/*"), 0);
    quorate_finalize(s);
}

/* ---- threads ---- */

struct scanner {
    pthread_t thread;
    struct quorate_db *db;
    const atomic_int *acknowledged;
    sem_t *has_scanned;
    int rv; /* of the step that ended the thread; -1: a row was wrong */
};

/* Each row has the same number, which is at least the one that was acknowledged before the first step. */
static int scan(struct scanner *t, struct quorate_stmt *s, int last_row)
{
    int least = atomic_load(t->acknowledged), number = -1, rv = QUORATE_DB_ROW;

    quorate_reset(s);
    for (int id = 1; id <= last_row && (rv = quorate_step(s)) == QUORATE_DB_ROW; id++) {
        number = id == 1 ? quorate_column_int(s, 2) : number;
        if (!is_at_row(s, id) || quorate_column_int(s, 2) != number || number < least) {
            return -1;
        }
    }
    return rv;
}

/* Leaves one statement open while it reads all rows of another. */
static void *scan_until_stop(void *arg)
{
    struct scanner *t = arg;
    struct quorate_stmt *s[2] = {};

    for (int i = 0; i < 2; i++) {
        quorate_prepare(t->db, "SELECT id, x, number FROM t ORDER BY id", -1, &s[i], NULL);
    }
    while ((t->rv = scan(t, s[0], 1)) == QUORATE_DB_ROW && (t->rv = scan(t, s[1], ROWS)) == QUORATE_DB_ROW) {
        sem_post(t->has_scanned);
        nanosleep(&(struct timespec){.tv_nsec = 5000000}, NULL); /* leaves the processors to the node */
    }
    sem_post(t->has_scanned);
    quorate_finalize(s[0]);
    quorate_finalize(s[1]);
    return NULL;
}

CONNECTED_TEST(threads_read_current_rows_while_a_snapshot_a_vacuum_and_a_stop_meet_their_statements)
{
    enum { THREADS = 3, ROUNDS = 4 };
    struct scanner scanners[THREADS];
    atomic_int acknowledged = 0;
    sem_t has_scanned;
    fill(c);
    exec_ok(c->db, "ALTER TABLE t ADD COLUMN number DEFAULT 0");
    sem_init(&has_scanned, 0, 0);
    for (int i = 0; i < THREADS; i++) {
        scanners[i] = (struct scanner){.acknowledged = &acknowledged, .has_scanned = &has_scanned};
        assert_int_equal(quorate_db_open(c->n.node, &scanners[i].db), QUORATE_DB_OK);
        assert_int_equal(pthread_create(&scanners[i].thread, NULL, scan_until_stop, &scanners[i]), 0);
    }

    for (int round = 0; round < ROUNDS; round++) {
        sem_wait(&has_scanned);
        exec_ok(c->db, "UPDATE t SET number = number + 1");
        acknowledged++;
        (round % 2 == 0 ? take_snapshot : vacuum)(&c->n);
    }
    embedded_stop(&c->n);

    for (int i = 0; i < THREADS; i++) {
        pthread_join(scanners[i].thread, NULL);
        expect_code(scanners[i].db, scanners[i].rv, QUORATE_DB_CANTOPEN);
        quorate_db_close(scanners[i].db);
    }
}
