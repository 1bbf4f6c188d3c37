/* quorate_fault(): what the program sees of lost writes, aborted transactions and a crash. */
#include <stdio.h>

#include "env/clock.h"
#include "tests/unit/node/embedded.h"

#define INSERT "INSERT INTO t (x) VALUES (7)"

enum { WAIT_MS = 120000 };

static void start(struct embedded *n, const char *accepts_faults)
{
    embedded_open(n);
    embedded_set(n, "test-faults", accepts_faults);
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x)");
}

#define FAULTS_TEST(name) TEST_CASE_OPENED(name, struct embedded, n, start(n, "true"), embedded_close(n))

static void inject(struct embedded *n, const char *fault)
{
    expect_ok(n, quorate_fault(n->node, fault, &n->e));
}

static int insert(struct embedded *n)
{
    return quorate_execute(n->node, INSERT, NULL, 0, NULL, &n->e);
}

static int64_t rows(struct embedded *n)
{
    return embedded_number(n, "SELECT count(*) FROM t");
}

static void expect_unknown(struct embedded *n, int rv)
{
    expect_error(n, rv, QUORATE_UNKNOWN, "unknown");
    assert_int_equal(quorate_reason(&n->e), QUORATE_UNKNOWN);
}

/* The second statement runs on this thread. */
static struct quorate_transaction *begin_with_two_rows(struct embedded *n)
{
    struct quorate_transaction *t;

    expect_ok(n, quorate_begin(n->node, QUORATE_EXCLUSIVE, &t, &n->e));
    expect_ok(n, quorate_transaction_execute(t, INSERT, NULL, 0, NULL, &n->e));
    expect_ok(n, quorate_transaction_execute(t, INSERT, NULL, 0, NULL, &n->e));
    return t;
}

/* Each loss, and the writes that it leaves of one. */
static const struct loss {
    const char *fault;
    int64_t commits;
} losses[] = {{"lose-request", 0}, {"lose-response", 1}};

#define EACH_LOSS(loss) for (const struct loss *loss = losses; loss < losses + 2; loss++)

TEST_CASE_OPENED(a_node_without_the_option_refuses_each_fault, struct embedded, n, start(n, "false"),
                 embedded_close(n))
{
    static const char *const faults[] = {"cut",          "cut-to 2",      "cut-from 2",   "delay 1s",
                                         "disk-full",    "disk-error",    "slow-disk 1h", "power-cut",
                                         "crash",        "lose-response", "lose-request", "abort-transaction",
                                         "clock -3650d", "heal"};

    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        expect_error(n, quorate_fault(n->node, faults[i], &n->e), QUORATE_DENIED, "test-faults");
    }

    struct quorate_transaction *t = begin_with_two_rows(n);
    expect_ok(n, quorate_commit(t, &n->e));
    quorate_transaction_free(t);
    assert_int_equal(embedded_number(n, "SELECT unixepoch() > 1700000000"), 1);
}

FAULTS_TEST(a_text_that_is_no_fault_is_refused_with_the_right_form)
{
    static const char *const cases[][2] = {
        {"", "lose-response"},
        {"cat", "cut-to"},
        {"cut two", "PEER"},
        {"cut 0", "PEER"},
        {"cut 1", "this node"},
        {"cut 2 3", "nothing may follow"},
        {"delay", "delay TIME"},
        {"delay 5", "unit"},
        {"delay 2h", "1h"},
        {"delay -1s", "TIME"},
        {"clock 5s", "sign"},
        {"clock +", "sign"},
        {"clock +-5s", "sign"},
        {"clock +9999d", "3650d"},
        {"lose-request 0", "N is"},
        {"lose-request 1 2", "nothing may follow"},
        {"crash now", "nothing may follow"},
        {"disk-full file=log", "nothing may follow"},
        {"disk-error file=", "PART"},
        {"disk-error calls=x", "letters"},
        {"disk-error skip=-1", "N is"},
        {"slow-disk 1s kill", "nothing else"},
        {NULL, "NULL"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect_error(n, quorate_fault(n->node, cases[i][0], &n->e), QUORATE_INVALID, cases[i][1]);
    }
    char cut_short[1024];
    snprintf(cut_short, sizeof cut_short, "crash%1000s", "now");
    expect_error(n, quorate_fault(n->node, cut_short, &n->e), QUORATE_INVALID, "longer");
    expect_ok(n, insert(n));
}

FAULTS_TEST(only_the_next_writes_are_lost_and_reads_do_not_count)
{
    inject(n, "lose-response 2");
    embedded_query(n, QUORATE_STRONG, "SELECT 1");
    expect_unknown(n, insert(n));
    assert_int_equal(rows(n), 1);
    expect_unknown(n, quorate_kv_put(n->node, "ns", "k", 1, "v", 1, 0, NULL, &n->e));
    expect_ok(n, insert(n));

    inject(n, "lose-request");
    embedded_query(n, QUORATE_STRONG, "SELECT 1");
    expect_unknown(n, insert(n));
    assert_int_equal(rows(n), 2);

    inject(n, "lose-request 5");
    inject(n, "heal");
    expect_ok(n, insert(n));
}

FAULTS_TEST(a_retry_with_the_key_of_a_lost_write_applies_it_once)
{
    EACH_LOSS(loss)
    {
        const struct quorate_call_options keyed = {.size = sizeof keyed, .idempotency_key = loss->fault};
        int64_t before = rows(n);

        inject(n, loss->fault);
        expect_unknown(n, quorate_execute_with(n->node, &keyed, INSERT, NULL, 0, NULL, &n->e));
        assert_int_equal(rows(n), before + loss->commits);

        expect_ok(n, quorate_execute_with(n->node, &keyed, INSERT, NULL, 0, NULL, &n->e));
        assert_int_equal(rows(n), before + 1);
    }
}

static void note_code(void *code, struct quorate_result *result, const struct quorate_error *error)
{
    *(int *)code = error != NULL ? (int)error->code : 0;
    quorate_result_free(result);
}

FAULTS_TEST(a_lost_write_of_a_queue_has_an_unknown_outcome)
{
    EACH_LOSS(loss)
    {
        struct quorate_queue *queue;
        int64_t before = rows(n);
        int code = -1;

        inject(n, loss->fault);
        expect_ok(n, quorate_queue_new(n->node, 0, 0, &queue, &n->e));
        expect_ok(n, quorate_submit_execute(queue, NULL, INSERT, NULL, 0, note_code, &code, &n->e));
        quorate_queue_free(queue);

        assert_int_equal(code, QUORATE_UNKNOWN);
        assert_int_equal(rows(n), before + loss->commits);
    }
}

FAULTS_TEST(a_prepared_statement_does_not_retry_a_lost_write_but_the_program_can)
{
    struct quorate_stmt *stmt;
    struct quorate_db *db;

    assert_int_equal(quorate_db_open(n->node, &db), 0);
    EACH_LOSS(loss)
    {
        int64_t before = rows(n);

        inject(n, loss->fault);
        assert_int_equal(quorate_exec(db, "PRAGMA table_info(t); SELECT * FROM t", NULL, NULL, NULL), 0);
        assert_int_equal(quorate_prepare(db, INSERT, -1, &stmt, NULL), 0);
        assert_int_equal(quorate_step(stmt), QUORATE_DB_IOERR);
        assert_int_equal(quorate_db_error(db)->code, QUORATE_UNKNOWN);
        assert_int_equal(rows(n), before + loss->commits);

        quorate_reset(stmt);
        assert_int_equal(quorate_step(stmt), QUORATE_DB_DONE);
        assert_int_equal(rows(n), before + 1);
        quorate_finalize(stmt);
    }
    quorate_db_close(db);
}

FAULTS_TEST(a_transaction_is_lost_at_its_commit_and_a_second_commit_settles_it)
{
    EACH_LOSS(loss)
    {
        int64_t before = rows(n);

        inject(n, loss->fault);
        struct quorate_transaction *t = begin_with_two_rows(n);
        expect_ok(n, quorate_transaction_execute(t, INSERT, NULL, 0, NULL, &n->e));
        expect_unknown(n, quorate_commit(t, &n->e));
        assert_int_equal(rows(n), before + 3 * loss->commits);

        expect_ok(n, quorate_commit(t, &n->e));
        assert_int_equal(rows(n), before + 3);
        quorate_transaction_free(t);
    }
}

FAULTS_TEST(a_blob_is_lost_at_its_commit_and_not_in_its_pieces)
{
    static const char content[600 * 1024];
    struct quorate_blob *blob;

    inject(n, "lose-response");
    expect_ok(n, quorate_blob_create(n->node, NULL, "b", NULL, &blob, &n->e));
    expect_ok(n, quorate_blob_write(blob, content, sizeof content, &n->e));

    expect_unknown(n, quorate_blob_commit(blob, "", &n->e));
    expect_ok(n, quorate_blob_commit(blob, "", &n->e));
    quorate_blob_close(blob);
}

FAULTS_TEST(a_lost_write_through_quorate_request_has_an_unknown_outcome)
{
    static const char *const requests[][2] = {
        {"/db/execute", "[\"" INSERT "\"]"},
        {"/v3/pipeline", "{\"requests\":[{\"type\":\"execute\",\"stmt\":{\"sql\":\"" INSERT "\"}}]}"}};
    struct quorate_response *response;

    for (size_t i = 0; i < 2; i++) {
        EACH_LOSS(loss)
        {
            int64_t before = rows(n);

            inject(n, loss->fault);
            expect_unknown(n, quorate_request(n->node, NULL, "POST", requests[i][0], NULL, requests[i][1],
                                              strlen(requests[i][1]), &response, &n->e));
            assert_int_equal(rows(n), before + loss->commits);
        }
    }
}

FAULTS_TEST(an_aborted_transaction_stores_nothing_and_the_next_one_commits)
{
    struct quorate_transaction *t = begin_with_two_rows(n);

    inject(n, "abort-transaction");
    expect_error(n, quorate_commit(t, &n->e), QUORATE_SQL, "leader");
    assert_int_equal(quorate_reason(&n->e), QUORATE_ROLLED_BACK);
    quorate_transaction_free(t);
    assert_int_equal(rows(n), 0);

    t = begin_with_two_rows(n);
    expect_ok(n, quorate_commit(t, &n->e));
    quorate_transaction_free(t);
    assert_int_equal(rows(n), 2);
}

FAULTS_TEST(after_a_crash_nothing_runs_on_the_callers_thread_and_a_start_finds_the_commits)
{
    struct quorate_stmt *stmt;
    struct quorate_db *db;
    int rc;

    embedded_execute(n, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 50000) "
                        "INSERT INTO t SELECT i FROM n");
    assert_int_equal(quorate_db_open(n->node, &db), 0);
    assert_int_equal(quorate_prepare(db, "SELECT zeroblob(200) FROM t", -1, &stmt, NULL), 0);
    assert_int_equal(quorate_step(stmt), QUORATE_DB_ROW);
    struct quorate_transaction *t = begin_with_two_rows(n);

    inject(n, "crash");

    assert_int_not_equal(quorate_transaction_execute(t, INSERT, NULL, 0, NULL, &n->e), 0);
    expect_error(n, quorate_query(n->node, QUORATE_NONE, "SELECT 1", NULL, 0, NULL, &n->e), QUORATE_CLOSED,
                 "crash");
    expect_error(n, quorate_fault(n->node, "heal", &n->e), QUORATE_CLOSED, "crash");
    while ((rc = quorate_step(stmt)) ==
           QUORATE_DB_ROW) { /* a node that ends keeps up to 4 MiB of an open query */
    }
    assert_int_not_equal(rc, QUORATE_DB_DONE);
    assert_int_equal(quorate_wait_end(n->node, WAIT_MS, &n->e), 0);
    quorate_finalize(stmt);
    quorate_db_close(db);
    quorate_transaction_free(t);

    embedded_stop(n);
    embedded_start(n);
    assert_int_equal(rows(n), 50000);
}

FAULTS_TEST(the_clock_moves_the_time_of_reads_and_writes_until_heal)
{
    const int64_t day = 86400, now = (int64_t)clock_wall_ms() / 1000;

    inject(n, "clock -48h");
    assert_in_range(embedded_number(n, "SELECT unixepoch()"), now - 2 * day, now - day);
    inject(n, "heal");
    assert_in_range(embedded_number(n, "SELECT unixepoch()"), now, now + day);

    inject(n, "clock +3d");
    embedded_execute(n, "INSERT INTO t VALUES (unixepoch())");
    assert_in_range(embedded_number(n, "SELECT x FROM t"), now + 3 * day, now + 4 * day);
}
