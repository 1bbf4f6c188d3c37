/* quorate_options_on_trace(): each way to run SQL reports it once. */
#include "tests/unit/node/embedded.h"

static const struct quorate_call_options tagged = {.size = sizeof tagged, .tag = "job 7"};
static const struct quorate_value secret = {.type = QUORATE_TEXT, .bytes = "secret", .len = 6};

static char seen[2048];
static uint64_t duration_us;
static bool queries_in_callback;
static int reason_in_callback;

static void on_trace(void *ctx, const struct quorate_trace *trace)
{
    struct embedded *n = ctx;
    struct quorate_error e;
    size_t len = strlen(seen);

    snprintf(seen + len, sizeof seen - len, "%s|%s|%s\n", trace->sql, trace->tag,
             trace->error != nullptr ? quorate_errstr(quorate_reason(trace->error)) : "ok");
    duration_us = trace->duration_us;
    if (queries_in_callback &&
        quorate_query(n->node, QUORATE_NONE, "SELECT 2", nullptr, 0, nullptr, &e) != 0) {
        reason_in_callback = quorate_reason(&e);
    }
}

static void expect_seen(const char *lines)
{
    assert_string_equal(seen, lines);
    seen[0] = '\0';
}

static void start(struct embedded *n)
{
    seen[0] = '\0';
    queries_in_callback = false;
    embedded_open(n);
    quorate_options_on_trace(n->options, on_trace, n);
    embedded_start(n);
    expect_ok(
        n, quorate_migrate_with(n->node, &tagged, (const char *[]){"CREATE TABLE t (x UNIQUE)"}, 1, &n->e));
    expect_seen("CREATE TABLE t (x UNIQUE)|job 7|ok\n");
}

#define TRACE_TEST(name) TEST_CASE_OPENED(name, struct embedded, n, start(n), embedded_close(n))

TRACE_TEST(blocking_calls_are_reported_without_their_values)
{
    struct quorate_transaction *t;
    char long_tag[129] = "";

    quorate_execute_with(n->node, &tagged, "INSERT INTO t VALUES (?)", &secret, 1, nullptr, nullptr);
    assert_true(duration_us > 0);
    quorate_execute(n->node, "INSERT INTO t VALUES (?)", &secret, 1, nullptr, nullptr);
    quorate_query(n->node, QUORATE_NONE, "SELECT y FROM t", nullptr, 0, nullptr, nullptr);
    quorate_call(n->node, "queue.put", "{\"queue\":\"mail\",\"body\":\"secret\"}", nullptr, nullptr);
    expect_ok(n, quorate_kv_namespaces(n->node, QUORATE_NONE, &n->result, &n->e));
    expect_ok(n, quorate_begin_with(n->node, &tagged, QUORATE_EXCLUSIVE, &t, &n->e));
    quorate_transaction_execute(t, "DELETE FROM t", nullptr, 0, nullptr, nullptr);
    quorate_commit(t, nullptr);
    quorate_rollback(t, nullptr);
    quorate_transaction_free(t);

    expect_seen("INSERT INTO t VALUES (?)|job 7|ok\nINSERT INTO t VALUES (?)||unique\n"
                "SELECT y FROM t||no_such_column\nCALL queue.put||ok\n"
                "BEGIN IMMEDIATE|job 7|ok\nDELETE FROM t||ok\nCOMMIT||ok\nROLLBACK||invalid\n");
    memset(long_tag, 'x', sizeof long_tag - 1);
    const struct quorate_call_options options = {.size = sizeof options, .tag = long_tag};
    expect_error(n, quorate_execute_with(n->node, &options, "DELETE FROM t", nullptr, 0, nullptr, &n->e),
                 QUORATE_INVALID, "tag");
}

TRACE_TEST(a_blocking_call_in_the_callback_is_refused)
{
    queries_in_callback = true;

    embedded_query(n, QUORATE_NONE, "SELECT 1");

    expect_seen("SELECT 1||ok\n");
    assert_int_equal(reason_in_callback, QUORATE_IN_CALLBACK);
}

TRACE_TEST(a_run_of_a_prepared_statement_is_reported_at_its_end)
{
    struct quorate_stmt *s;
    struct quorate_db *db;

    assert_int_equal(quorate_db_open(n->node, &db), 0);
    assert_int_equal(quorate_db_options(db, &tagged), 0);
    quorate_exec(db, "INSERT INTO t VALUES (1), (2);INSERT INTO t VALUES (1)", nullptr, nullptr, nullptr);
    expect_seen("INSERT INTO t VALUES (1), (2);|job 7|ok\nINSERT INTO t VALUES (1)|job 7|unique\n");
    assert_int_equal(quorate_db_options(db, nullptr), 0);
    assert_int_equal(quorate_prepare(db, "SELECT x FROM t", -1, &s, nullptr), 0);

    assert_int_equal(quorate_step(s), QUORATE_DB_ROW);
    expect_seen("");
    quorate_reset(s);
    expect_seen("SELECT x FROM t||ok\n");
    while (quorate_step(s) == QUORATE_DB_ROW) {
    }
    expect_seen("SELECT x FROM t||ok\n");
    assert_int_equal(quorate_read_together(&s, 1), 0);
    expect_seen("SELECT x FROM t||ok\n");
    quorate_finalize(s);
    expect_seen("");

    quorate_db_close(db);
}

static void on_done(void *, struct quorate_result *result, const struct quorate_error *)
{
    quorate_result_free(result);
}

static void on_begun(void *ret_transaction, struct quorate_transaction *t, const struct quorate_error *)
{
    *(struct quorate_transaction **)ret_transaction = t;
}

static void finish(struct embedded *n, struct quorate_queue *q, int rv)
{
    expect_ok(n, rv);
    while (quorate_queue_pending(q) > 0) {
        quorate_queue_run(q, 1000, nullptr);
    }
}

TRACE_TEST(queued_calls_are_reported_with_copies_of_their_texts)
{
    char sql[] = "SELECT y FROM t", tag[] = "job 8";
    const struct quorate_call_options options = {.size = sizeof options, .tag = tag};
    struct quorate_transaction *t;
    struct quorate_queue *q;

    expect_ok(n, quorate_queue_new(n->node, 0, 0, &q, &n->e));
    int rv = quorate_submit_query(q, &options, QUORATE_NONE, sql, nullptr, 0, on_done, nullptr, &n->e);
    sql[0] = tag[0] = '?';
    finish(n, q, rv);
    finish(n, q, quorate_submit_call(q, nullptr, "queue.take", "{\"queue\":\"a\"}", on_done, nullptr, &n->e));
    finish(n, q, quorate_submit_begin(q, &tagged, 0, on_begun, &t, &n->e));
    finish(n, q,
           quorate_submit_transaction_execute(q, t, nullptr, "DELETE FROM t", nullptr, 0, on_done, nullptr,
                                              &n->e));
    finish(n, q, quorate_submit_commit(q, t, nullptr, on_done, nullptr, &n->e));

    expect_seen("SELECT y FROM t|job 8|no_such_column\nCALL queue.take||ok\n"
                "BEGIN|job 7|ok\nDELETE FROM t||ok\nCOMMIT||ok\n");
    quorate_transaction_free(t);
    quorate_queue_free(q);
}
