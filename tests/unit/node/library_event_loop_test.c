/* What a program with one thread needs from a queue: waits for work, feeds, transactions, backups and member
 * changes. */
#include <pthread.h>
#include <stdatomic.h>

#include "library/call.h"
#include "stores/waiting.h"
#include "tests/lib/nowhere.h"
#include "tests/unit/node/embedded.h"

enum { PATIENCE_S = 60, WAIT_MS = 60000, HOUR_MS = 3600000, ENDINGS = 8 };

#define MAIL "{\"queue\":\"mail\"}"

/* How one call has ended. */
static struct ending {
    unsigned callbacks;
    struct quorate_result *result;
    const struct quorate_change *change;
    struct quorate_error error;
} endings[ENDINGS];

static struct quorate_queue *queue;
static struct quorate_transaction *transaction;
static struct quorate_follower *follower;
static int cancel;
static const struct quorate_call_options waits = {
    .size = sizeof waits, .wait_ms = HOUR_MS, .cancel = &cancel};
static const struct quorate_call_options cancellable = {.size = sizeof cancellable, .cancel = &cancel};

/* The linker reports each call that begins to sleep. */
static atomic_uint sleeps;

int real_begin(struct waiting *w, struct waiting_request *r, struct error *e) __asm__("__real_waiting_begin");
int wrapped_begin(struct waiting *w, struct waiting_request *r,
                  struct error *e) __asm__("__wrap_waiting_begin");

int wrapped_begin(struct waiting *w, struct waiting_request *r, struct error *e)
{
    int rv = real_begin(w, r, e);

    sleeps++;
    return rv;
}

/* While this is true, the loop cancels the call that it gets, and then hangs. */
static atomic_bool holds_next_write;

void real_submit(struct replica *r, struct replica_request *q) __asm__("__real_replica_submit");
void wrapped_submit(struct replica *r, struct replica_request *q) __asm__("__wrap_replica_submit");

void wrapped_submit(struct replica *r, struct replica_request *q)
{
    real_submit(r, q);
    while (holds_next_write && q->abandoned != NULL) {
        __atomic_store_n(&cancel, 1, __ATOMIC_RELEASE);
        clock_pause(1);
    }
}

/* The number of times that this thread has waited for the loop. */
static thread_local unsigned blocks;

int real_wait(struct call *call, struct error *e) __asm__("__real_call_wait");
int wrapped_wait(struct call *call, struct error *e) __asm__("__wrap_call_wait");

int wrapped_wait(struct call *call, struct error *e)
{
    blocks++;
    return real_wait(call, e);
}

static void await_sleeps(unsigned count)
{
    for (unsigned ms = 0; sleeps < count; ms++) {
        assert_true(ms < WAIT_MS);
        clock_pause(1);
    }
}

static void note(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    struct ending *ending = ctx;

    ending->callbacks++;
    quorate_result_free(ending->result);
    ending->result = result;
    ending->error = error != NULL ? *error : (struct quorate_error){.code = QUORATE_OK};
}

static void note_transaction(void *ctx, struct quorate_transaction *t, const struct quorate_error *error)
{
    transaction = t;
    note(ctx, NULL, error);
}

static void note_follower(void *ctx, struct quorate_follower *f, const struct quorate_error *error)
{
    follower = f;
    note(ctx, NULL, error);
}

static void note_change(void *ctx, const struct quorate_change *change, const struct quorate_error *error)
{
    ((struct ending *)ctx)->change = change;
    note(ctx, NULL, error);
}

static void new_queue(struct embedded *n, unsigned flags, size_t capacity)
{
    assert_int_equal(quorate_queue_free(queue), 0);
    expect_ok(n, quorate_queue_new(n->node, flags, capacity, &queue, &n->e));
}

static void open_node(struct embedded *n)
{
    embedded_open(n);
    embedded_set(n, "transaction-turn", "1h");
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (id INTEGER PRIMARY KEY, x UNIQUE)");
    new_queue(n, 0, 0);
    cancel = 0;
    sleeps = 0;
}

static void close_node(struct embedded *n)
{
    embedded_close(n);
    quorate_queue_free(queue);
    quorate_transaction_free(transaction);
    quorate_follow_close(follower);
    queue = NULL;
    transaction = NULL;
    follower = NULL;
    for (unsigned i = 0; i < ENDINGS; i++) {
        quorate_result_free(endings[i].result);
    }
    memset(endings, 0, sizeof endings);
}

#define LOOP_TEST(name) TEST_CASE_OPENED(name, struct embedded, n, open_node(n), close_node(n))

/* Runs the queue until call I has had its one callback, with this REASON. */
static void expect_ending(struct embedded *n, unsigned i, int reason)
{
    while (endings[i].callbacks == 0) {
        expect_ok(n, quorate_queue_run(queue, WAIT_MS, &n->e));
    }
    if (quorate_reason(&endings[i].error) != reason) {
        fail_msg("%s, not %s: %s", quorate_errstr(quorate_reason(&endings[i].error)), quorate_errstr(reason),
                 endings[i].error.text);
    }
    assert_int_equal(endings[i].callbacks, 1);
    endings[i].callbacks = 0;
}

/* SUBMITTED is the code of a submit for the first of the endings. */
static void expect_done(struct embedded *n, int submitted, int reason)
{
    expect_ok(n, submitted);
    expect_ending(n, 0, reason);
}

static void set_cancel(void)
{
    __atomic_store_n(&cancel, 1, __ATOMIC_RELEASE);
}

static uint64_t log_index(struct embedded *n)
{
    embedded_query(n, QUORATE_LINEARIZABLE, "SELECT 1");
    return quorate_result_index(n->result);
}

static int call(struct embedded *n, const struct quorate_call_options *options, const char *procedure,
                const char *parameters)
{
    embedded_forget(n);
    return quorate_call_with(n->node, options, procedure, parameters, &n->result, &n->e);
}

static void submit_take(struct embedded *n, const struct quorate_call_options *options, unsigned i)
{
    expect_ok(n, quorate_submit_call(queue, options, "queue.take", MAIL, note, &endings[i], &n->e));
}

/* ---- waiting for work ---- */

LOOP_TEST(each_waiting_worker_gets_one_of_the_messages_that_arrive)
{
    int64_t sum = 0;
    for (unsigned i = 0; i < 5; i++) {
        submit_take(n, &waits, i);
    }
    await_sleeps(5);

    embedded_execute(n, "CALL queue.put('mail', 1); CALL queue.put('mail', 2); CALL queue.put('mail', 4);"
                        "CALL queue.put('mail', 8); CALL queue.put('mail', 16, delay => '50ms')");

    for (unsigned i = 0; i < 5; i++) {
        expect_ending(n, i, QUORATE_OK);
        assert_int_equal(quorate_result_rows(endings[i].result), 1);
        sum += quorate_result_value(endings[i].result, 0, 2).integer;
    }
    assert_int_equal(sum, 31);
}

LOOP_TEST(a_blocking_claim_waits_until_the_other_owners_lease_ends)
{
    embedded_execute(n, "CALL task.claim('t', 'first', '200ms')");
    int64_t until = quorate_result_value(n->result, 0, 1).integer;

    expect_ok(n, call(n, &waits, "task.claim", "{\"task\":\"t\",\"agent\":\"second\",\"lease\":1000}"));

    assert_true(quorate_result_value(n->result, 0, 1).integer >= until + 1000);
}

LOOP_TEST(a_call_in_sql_waits_with_its_values_and_its_idempotency_key)
{
    const struct quorate_call_options keyed = {
        .size = sizeof keyed, .wait_ms = HOUR_MS, .idempotency_key = "k"};
    const struct quorate_value log = {.type = QUORATE_TEXT, .bytes = "events", .len = 6};
    const char *const sql = "/* one */ CALL log.take(?, 'g');";
    expect_ok(n, quorate_submit_execute(queue, &keyed, sql, &log, 1, note, endings, &n->e));
    await_sleeps(1);

    embedded_execute(n, "CALL log.append('events', 'hello')");

    expect_ending(n, 0, QUORATE_OK);
    assert_string_equal(quorate_result_value(endings[0].result, 0, 3).bytes, "hello");
    embedded_forget(n);
    expect_ok(n, quorate_execute_with(n->node, &keyed, sql, &log, 1, &n->result, &n->e));
    assert_string_equal(quorate_result_value(n->result, 0, 3).bytes, "hello");
}

LOOP_TEST(an_idle_worker_writes_no_log_entry_and_misses_no_work)
{
    const struct quorate_call_options briefly = {.size = sizeof briefly, .wait_ms = 20};
    const struct quorate_call_options *const kinds[] = {NULL, &briefly};
    const char *const claim = "{\"task\":\"t\",\"agent\":\"second\"}", *const log =
                                                                           "{\"log\":\"l\",\"group\":\"g\"}";
    embedded_execute(n, "CALL task.claim('t', 'first', '1h')");
    uint64_t index = 0;

    for (unsigned round = 0; round < 3; round++) {
        const struct quorate_call_options *options = kinds[round % 2];

        expect_ok(n, call(n, options, "queue.take", MAIL));
        assert_int_equal(quorate_result_rows(n->result), 0);
        assert_string_equal(quorate_result_name(n->result, 2), "body");
        expect_ok(n, call(n, options, "log.take", log));
        expect_error(n, call(n, options, "task.claim", claim), QUORATE_CONFLICT, "held by first");
        submit_take(n, options, 0);
        expect_ending(n, 0, QUORATE_OK);
        index = round == 0 ? log_index(n) : index;
    }

    assert_int_equal(log_index(n), index);
    embedded_execute(n, "CALL queue.put('mail', 1)");
    expect_ok(n, call(n, NULL, "queue.take", MAIL));
    assert_int_equal(quorate_result_rows(n->result), 1);
}

LOOP_TEST(an_idle_worker_learns_that_its_term_is_over)
{
    const struct quorate_call_options other_term = {.size = sizeof other_term, .leader_term = 1000};
    expect_ok(n, call(n, NULL, "queue.take", MAIL));

    submit_take(n, &other_term, 0);

    expect_ending(n, 0, QUORATE_DEPOSED);
}

LOOP_TEST(the_retry_of_a_take_gets_its_message_although_the_queue_is_idle)
{
    const struct quorate_call_options keyed = {.size = sizeof keyed, .idempotency_key = "k"};
    embedded_execute(n, "CALL queue.put('mail', 1)");
    expect_ok(n, call(n, &keyed, "queue.take", MAIL));
    expect_ok(n, call(n, NULL, "queue.take", MAIL));
    assert_int_equal(quorate_result_rows(n->result), 0);

    expect_ok(n, call(n, &keyed, "queue.take", MAIL));

    assert_int_equal(quorate_result_rows(n->result), 1);
}

LOOP_TEST(the_retry_of_an_empty_take_stays_empty_although_a_message_has_arrived)
{
    const struct quorate_call_options keyed = {.size = sizeof keyed, .idempotency_key = "k"};
    expect_ok(n, call(n, NULL, "queue.take", MAIL));
    expect_ok(n, call(n, &keyed, "queue.take", MAIL));
    embedded_execute(n, "CALL queue.put('mail', 1)");

    expect_ok(n, call(n, &keyed, "queue.take", MAIL));

    assert_int_equal(quorate_result_rows(n->result), 0);
}

static void *cancel_the_second_sleeper(UNUSED void *arg)
{
    await_sleeps(2);
    set_cancel();
    return NULL;
}

LOOP_TEST(a_cancelled_wait_ends_without_effect_and_takes_no_later_message)
{
    pthread_t thread;
    submit_take(n, &waits, 0);
    await_sleeps(1);
    assert_int_equal(pthread_create(&thread, NULL, cancel_the_second_sleeper, NULL), 0);

    assert_int_equal(call(n, &waits, "queue.take", MAIL), QUORATE_TIMEOUT);

    pthread_join(thread, NULL);
    assert_int_equal(quorate_reason(&n->e), QUORATE_CANCELLED);
    expect_ending(n, 0, QUORATE_CANCELLED);
    embedded_execute(n, "CALL queue.put('mail', 1)");
    expect_ok(n, call(n, NULL, "queue.take", MAIL));
    assert_int_equal(quorate_result_rows(n->result), 1);
}

LOOP_TEST(a_wait_is_refused_where_nothing_can_wait)
{
    expect_error(n, quorate_execute_with(n->node, &waits, "SELECT 1", NULL, 0, NULL, &n->e), QUORATE_INVALID,
                 "wait_ms");
    expect_error(n, call(n, &waits, "queue.take", "[" MAIL "," MAIL "]"), QUORATE_INVALID, "wait_ms");
    expect_error(n, quorate_submit_kv_get(queue, &waits, QUORATE_NONE, "ns", "k", 1, note, endings, &n->e),
                 QUORATE_INVALID, "wait_ms");
    expect_error(n, quorate_submit_begin(queue, &waits, 0, note_transaction, endings, &n->e), QUORATE_INVALID,
                 "wait_ms");
    expect_error(n, call(n, &waits, "queue.take", "{\"queue\":\"mail\",\"visible\":0}"), QUORATE_INVALID,
                 "visible");
    assert_int_equal(quorate_queue_pending(queue), 0);
}

/* Runs SQL on a connection, and returns the number of its rows. */
static int count_rows(struct quorate_db *db, const char *sql)
{
    struct quorate_stmt *stmt;
    int rows = 0, rv;

    assert_int_equal(quorate_prepare(db, sql, -1, &stmt, NULL), 0);
    quorate_bind_text(stmt, 1, "mail", -1, QUORATE_STATIC);
    while ((rv = quorate_step(stmt)) == QUORATE_DB_ROW) {
        rows++;
    }
    if (rv == QUORATE_DB_DONE) {
        assert_string_equal(quorate_column_name(stmt, 2), "body");
    }
    quorate_finalize(stmt);
    return rv == QUORATE_DB_DONE ? rows : -rv;
}

static void *put_for_the_sleeper(void *node)
{
    await_sleeps(1);
    quorate_execute(node, "CALL queue.put('mail', 1)", NULL, 0, NULL, NULL);
    return NULL;
}

LOOP_TEST(a_connection_waits_for_work_and_writes_nothing_while_it_is_idle)
{
    const struct quorate_call_options briefly = {.size = sizeof briefly, .wait_ms = 20};
    const char *const take = "CALL queue.take(?)", *const claim = "CALL task.claim(?, 'second')";
    struct quorate_db *db;
    pthread_t thread;
    uint64_t index = 0;
    embedded_execute(n, "CALL task.claim('mail', 'first', '1h')");
    quorate_db_open(n->node, &db);

    for (unsigned round = 0; round < 3; round++) {
        quorate_db_options(db, round == 1 ? &briefly : NULL);
        assert_int_equal(count_rows(db, take), 0);
        assert_int_equal(count_rows(db, claim), -QUORATE_DB_ERROR);
        assert_says(quorate_errmsg(db), "held by first");
        index = round == 0 ? log_index(n) : index;
    }
    assert_int_equal(log_index(n), index);

    sleeps = 0;
    quorate_db_options(db, &waits);
    assert_int_equal(pthread_create(&thread, NULL, put_for_the_sleeper, n->node), 0);
    assert_int_equal(count_rows(db, take), 1);
    pthread_join(thread, NULL);
    assert_int_equal(pthread_create(&thread, NULL, cancel_the_second_sleeper, NULL), 0);
    assert_int_equal(count_rows(db, take), -QUORATE_DB_INTERRUPT);
    pthread_join(thread, NULL);
    quorate_db_close(db);
}

static void deploy_without_companion(struct embedded *n)
{
    embedded_execute(n, "CREATE TABLE paid (x); CREATE TABLE alerts (x);"
                        "CALL job.deploy('pay', 'INSERT INTO paid VALUES (1); SELECT * FROM alerts')");
}

static size_t count_payments(struct embedded *n)
{
    struct quorate_result *result;

    assert_int_equal(
        quorate_query(n->node, QUORATE_LINEARIZABLE, "SELECT x FROM paid", NULL, 0, &result, NULL), 0);
    size_t rows = quorate_result_rows(result);
    quorate_result_free(result);
    return rows;
}

LOOP_TEST(a_wait_for_a_procedure_without_a_companion_is_refused_before_it_writes)
{
    struct quorate_error error;
    deploy_without_companion(n);

    assert_int_equal(quorate_call_with(n->node, &waits, "pay", NULL, NULL, &error), QUORATE_NOT_FOUND);

    assert_says(error.text, "pay.ready");
    assert_int_equal(count_payments(n), 0);
}

LOOP_TEST(a_connection_that_waits_gets_the_own_outcome_of_a_procedure_without_a_companion)
{
    struct quorate_db *db;
    deploy_without_companion(n);
    embedded_execute(n, "CALL queue.put('mail', 1)");
    quorate_db_open(n->node, &db);
    quorate_db_options(db, &waits);

    assert_int_equal(quorate_exec(db, "CALL pay()", NULL, NULL, NULL), QUORATE_DB_OK);
    assert_int_equal(quorate_exec(db, "CALL queue.ack((SELECT id FROM queue_messages), 5)", NULL, NULL, NULL),
                     QUORATE_DB_ERROR);

    assert_says(quorate_errmsg(db), "conflict");
    assert_int_equal(count_payments(n), 1);
    quorate_db_close(db);
}

LOOP_TEST(the_parameters_of_a_call_have_the_names_that_sqlite_would_give_them)
{
    struct quorate_stmt *stmt;
    struct quorate_db *db;
    quorate_db_open(n->node, &db);

    assert_int_equal(quorate_prepare(db, "CALL queue.put($2, $1 || $2, ?, :delay)", -1, &stmt, NULL), 0);

    assert_int_equal(quorate_bind_parameter_count(stmt), 4);
    assert_string_equal(quorate_bind_parameter_name(stmt, 1), "$2");
    assert_string_equal(quorate_bind_parameter_name(stmt, 2), "$1");
    assert_null(quorate_bind_parameter_name(stmt, 3));
    assert_int_equal(quorate_bind_parameter_index(stmt, ":delay"), 4);
    quorate_finalize(stmt);
    quorate_db_close(db);
}

LOOP_TEST(a_cancelled_call_of_a_procedure_that_writes_has_an_unknown_outcome)
{
    embedded_execute(n, "CALL queue.put('mail', 1)");
    holds_next_write = true;

    int rv = call(n, &cancellable, "queue.take", MAIL);
    holds_next_write = false;

    assert_int_equal(rv, QUORATE_UNKNOWN);
}

/* ---- following changes ---- */

static void open_follower(struct embedded *n, enum quorate_source source, const char *name,
                          const char *prefix)
{
    quorate_follow_close(follower);
    expect_done(n,
                quorate_submit_follow(queue, &cancellable, source, name, prefix, QUORATE_FROM_LATEST,
                                      note_follower, endings, &n->e),
                QUORATE_OK);
}

static int submit_next(struct embedded *n, uint64_t timeout_ms, unsigned i)
{
    return quorate_submit_follow_next(queue, follower, timeout_ms, note_change, &endings[i], &n->e);
}

static const struct quorate_change *next_change(struct embedded *n)
{
    expect_done(n, submit_next(n, WAIT_MS, 0), QUORATE_OK);
    assert_non_null(endings[0].change);
    return endings[0].change;
}

LOOP_TEST(a_queue_follows_a_table_in_order)
{
    embedded_execute(n, "CALL changes.enable('t')");
    open_follower(n, QUORATE_SOURCE_TABLE, "t", NULL);
    expect_done(n, submit_next(n, 0, 0), QUORATE_OK);
    assert_null(endings[0].change);
    expect_ok(n, submit_next(n, HOUR_MS, 0));
    expect_error(n, submit_next(n, 0, 1), QUORATE_INVALID, "pending");

    embedded_execute(n, "INSERT INTO t VALUES (1, 'a\"\\' || char(10) || 'é'), (2, -1.5), (3, NULL)");
    embedded_execute(n, "DELETE FROM t WHERE id = 2");

    expect_ending(n, 0, QUORATE_OK);
    const struct quorate_change *c = endings[0].change;
    const struct quorate_value text = quorate_change_value(c, "x");
    assert_int_equal(quorate_change_value(c, "id").integer, 1);
    assert_int_equal(quorate_change_value(c, "position").type, QUORATE_NULL);
    assert_string_equal(text.bytes, "a\"\\\né");
    assert_string_equal(c->op, "put");
    assert_true(quorate_change_value(next_change(n), "x").real == -1.5);
    assert_int_equal(quorate_change_value(next_change(n), "x").type, QUORATE_NULL);
    c = next_change(n);
    assert_string_equal(c->op, "delete");
    assert_int_equal(quorate_change_value(c, "id").integer, 2);
    assert_int_equal(quorate_follow_position(follower), c->position + 1);
}

LOOP_TEST(changes_of_keys_logs_and_large_rows_are_readable_without_json)
{
    embedded_execute(n, "CALL changes.enable_keys('ns'); CALL changes.enable('t')");
    open_follower(n, QUORATE_SOURCE_KEYS, "ns", "b");
    expect_ok(n, quorate_kv_put(n->node, "ns", "a", 1, "", 0, 0, NULL, &n->e));
    expect_ok(n, quorate_kv_put(n->node, "ns", "b\xff", 2, "\0\1\2\3", 4, 0, NULL, &n->e));
    const struct quorate_change *c = next_change(n);
    assert_string_equal(quorate_change_value(c, "key").bytes, "b\xff");
    assert_int_equal(quorate_change_value(c, "value").len, 4);
    assert_memory_equal(quorate_change_value(c, "value").bytes, "\0\1\2\3", 4);
    assert_false(c->large);

    open_follower(n, QUORATE_SOURCE_LOG, "l", NULL);
    embedded_execute(n, "CALL log.append('l', 'hello')");
    assert_string_equal(quorate_change_value(next_change(n), "body").bytes, "hello");

    open_follower(n, QUORATE_SOURCE_TABLE, "t", NULL);
    embedded_execute(n, "INSERT INTO t VALUES (7, zeroblob(1000000))");
    c = next_change(n);
    assert_true(c->large);
    assert_int_equal(quorate_change_value(c, "id").integer, 7);
}

LOOP_TEST(a_wait_for_a_change_ends_when_it_is_cancelled_or_its_follower_is_closed)
{
    expect_done(
        n,
        quorate_submit_follow(queue, NULL, QUORATE_SOURCE_TABLE, "t", NULL, 0, note_follower, endings, &n->e),
        QUORATE_NOT_FOUND);
    assert_null(follower);
    open_follower(n, QUORATE_SOURCE_LOG, "l", NULL);
    expect_ok(n, submit_next(n, HOUR_MS, 0));
    log_index(n);
    set_cancel();
    expect_ending(n, 0, QUORATE_CANCELLED);

    cancel = 0;
    expect_ok(n, submit_next(n, HOUR_MS, 0));
    quorate_follow_close(follower);
    follower = NULL;
    expect_ending(n, 0, QUORATE_CANCELLED);
}

/* ---- transactions ---- */

static void begin(struct embedded *n)
{
    quorate_transaction_free(transaction);
    expect_done(n, quorate_submit_begin(queue, NULL, QUORATE_EXCLUSIVE, note_transaction, endings, &n->e),
                QUORATE_OK);
}

static int submit_statement(struct embedded *n, const char *sql)
{
    return quorate_submit_transaction_execute(queue, transaction, NULL, sql, NULL, 0, note, endings, &n->e);
}

LOOP_TEST(a_queued_transaction_commits_or_rolls_back_as_a_blocking_one)
{
    begin(n);
    expect_done(n, submit_statement(n, "INSERT INTO t VALUES (1, 1) RETURNING x + 1"), QUORATE_OK);
    assert_int_equal(quorate_result_value(endings[0].result, 0, 0).integer, 2);
    expect_done(n, submit_statement(n, "INSERT INTO t VALUES (2, 1)"), QUORATE_UNIQUE);
    expect_ok(n,
              quorate_transaction_execute(transaction, "INSERT INTO t VALUES (2, 2)", NULL, 0, NULL, &n->e));
    expect_done(n, submit_statement(n, "INSERT INTO t SELECT 3, sum(x) + 1 FROM t"), QUORATE_OK);
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);
    for (unsigned i = 0; i < 2; i++) {
        expect_done(n, quorate_submit_commit(queue, transaction, NULL, note, endings, &n->e), QUORATE_OK);
    }
    expect_error(n, quorate_submit_rollback(queue, transaction, note, endings, &n->e), QUORATE_INVALID,
                 "committed");

    begin(n);
    expect_done(n, submit_statement(n, "DELETE FROM t"), QUORATE_OK);
    expect_done(n, quorate_submit_rollback(queue, transaction, note, endings, &n->e), QUORATE_OK);

    assert_int_equal(quorate_transaction_get_state(transaction), QUORATE_TRANSACTION_ROLLED_BACK);
    embedded_execute(n, "INSERT INTO t VALUES (4, 8)");
    assert_int_equal(embedded_number(n, "SELECT sum(x) FROM t"), 15);
}

LOOP_TEST(a_refused_submit_leaves_the_transaction_as_it_was)
{
    new_queue(n, 0, 1);
    begin(n);
    expect_ok(n, submit_statement(n, "INSERT INTO t VALUES (1, 1)"));
    expect_error(n, quorate_submit_commit(queue, transaction, NULL, note, endings, &n->e), QUORATE_INVALID,
                 "pending");
    expect_error(n, quorate_commit(transaction, &n->e), QUORATE_INVALID, "pending");
    expect_ending(n, 0, QUORATE_OK);
    expect_ok(n, quorate_submit_query(queue, NULL, QUORATE_NONE, "SELECT 1", NULL, 0, note, endings, &n->e));
    expect_error(n, submit_statement(n, "DELETE FROM t"), QUORATE_BUSY, "capacity");
    expect_ending(n, 0, QUORATE_OK);

    expect_done(n, quorate_submit_commit(queue, transaction, NULL, note, endings, &n->e), QUORATE_OK);

    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 1);
}

static void free_transaction(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    quorate_transaction_free(transaction);
    transaction = NULL;
    note(ctx, result, error);
}

LOOP_TEST(a_transaction_that_is_freed_in_a_callback_or_during_a_call_is_rolled_back_without_blocking)
{
    blocks = 0;
    begin(n);
    expect_done(n,
                quorate_submit_transaction_execute(queue, transaction, NULL, "INSERT INTO t VALUES (1, 1)",
                                                   NULL, 0, free_transaction, endings, &n->e),
                QUORATE_OK);
    begin(n);
    expect_ok(n, submit_statement(n, "INSERT INTO t VALUES (1, 1)"));
    quorate_transaction_free(transaction);
    transaction = NULL;
    expect_ending(n, 0, QUORATE_OK);

    assert_int_equal(blocks, 0);
    embedded_execute(n, "INSERT INTO t VALUES (1, 1)");
}

LOOP_TEST(a_cancelled_begin_does_not_keep_the_write_lock)
{
    begin(n);
    struct quorate_transaction *first = transaction;
    expect_ok(n,
              quorate_submit_begin(queue, &cancellable, QUORATE_EXCLUSIVE, note_transaction, endings, &n->e));
    log_index(n);

    set_cancel();
    expect_ending(n, 0, QUORATE_CANCELLED);

    assert_null(transaction);
    quorate_transaction_free(first);
    embedded_execute(n, "INSERT INTO t VALUES (1, 1)");
}

/* ---- backups and members ---- */

static int submit_backup(struct embedded *n, const struct quorate_call_options *options, const char *name,
                         unsigned i)
{
    char dir[sizeof n->scratch.dir + 32];

    snprintf(dir, sizeof dir, "%s/%s", n->scratch.dir, name);
    return quorate_submit_backup(queue, options, dir, note, &endings[i], &n->e);
}

LOOP_TEST(a_backup_in_an_ordered_queue_has_the_write_before_it_and_not_the_one_after_it)
{
    new_queue(n, QUORATE_QUEUE_ORDERED, 0);
    expect_ok(
        n, quorate_submit_execute(queue, NULL, "INSERT INTO t VALUES (1, 1)", NULL, 0, note, endings, &n->e));
    expect_ok(n, submit_backup(n, NULL, "copies", 1));
    expect_ok(n, quorate_submit_execute(queue, NULL, "DELETE FROM t", NULL, 0, note, &endings[2], &n->e));
    expect_ok(n, submit_backup(n, NULL, "missing/copies", 3));
    set_cancel();
    expect_ok(n, submit_backup(n, &cancellable, "copies", 4));

    for (unsigned i = 0; i < 3; i++) {
        expect_ending(n, i, QUORATE_OK);
    }
    expect_ending(n, 3, QUORATE_NOT_FOUND);
    expect_ending(n, 4, QUORATE_CANCELLED);
    assert_in_range(quorate_result_index(endings[1].result), quorate_result_index(endings[0].result),
                    quorate_result_index(endings[2].result) - 1);
}

LOOP_TEST(a_member_change_ends_when_it_is_complete_or_its_wait_is_cancelled)
{
    const struct quorate_member_change add = {.verb = QUORATE_MEMBER_ADD, .id = 4, .address = nowhere()};
    const struct quorate_member_change remove = {.verb = QUORATE_MEMBER_REMOVE, .id = 4};
    const char *const count = "SELECT count(*) FROM quorate_members WHERE id = 4";
    embedded_stop(n);
    embedded_set(n, "join", nowhere());
    embedded_start(n);
    new_queue(n, 0, 0);

    expect_done(n, quorate_submit_member_change(queue, NULL, &add, 0, note, endings, &n->e), QUORATE_OK);
    assert_int_equal(embedded_number(n, count), 1);
    expect_ok(n, quorate_submit_member_change(queue, &cancellable, &add, HOUR_MS, note, endings, &n->e));
    log_index(n);
    set_cancel();
    expect_ending(n, 0, QUORATE_CANCELLED);
    expect_done(n, quorate_submit_member_change(queue, NULL, &remove, WAIT_MS, note, endings, &n->e),
                QUORATE_OK);
    expect_done(n, quorate_submit_member_change(queue, NULL, &add, 0, note, endings, &n->e),
                QUORATE_CONFLICT);
}

/* ---- the end ---- */

static void submit_waits(struct embedded *n)
{
    open_follower(n, QUORATE_SOURCE_LOG, "l", NULL);
    expect_ok(n, submit_next(n, HOUR_MS, 0));
    submit_take(n, &(struct quorate_call_options){.size = sizeof waits, .wait_ms = UINT64_MAX}, 1);
    await_sleeps(1);
}

/* Keeps watching the status until that fails. */
static void watch_again(void *ctx, struct quorate_status *status, const struct quorate_error *error)
{
    if (error != NULL || quorate_submit_watch(queue, NULL, status->version, watch_again, ctx, NULL) != 0) {
        note(ctx, NULL, error);
    }
    quorate_status_free(status);
}

LOOP_TEST(freeing_a_queue_cancels_the_calls_that_only_wait)
{
    struct quorate_status *status;
    submit_waits(n);
    expect_ok(n, quorate_get_status(n->node, &status, &n->e));
    watch_again(&endings[2], status, NULL);

    alarm(PATIENCE_S); /* quorate_queue_free() has no timeout */
    new_queue(n, 0, 0);
    alarm(0);

    assert_int_equal(endings[2].callbacks, 1);
    expect_ending(n, 0, QUORATE_CANCELLED);
    expect_ending(n, 1, QUORATE_CANCELLED);
}

LOOP_TEST(a_stop_ends_each_kind_of_call_with_one_callback)
{
    submit_waits(n);
    expect_ok(n, quorate_submit_begin(queue, NULL, 0, note_transaction, &endings[2], &n->e));
    expect_ok(n, submit_backup(n, NULL, "copies", 3));

    embedded_stop(n);

    expect_ending(n, 0, QUORATE_CLOSED);
    expect_ending(n, 1, QUORATE_CLOSED);
    expect_error(n, submit_backup(n, NULL, "copies", 4), QUORATE_CLOSED, "stop");
    assert_int_equal(quorate_queue_free(queue), 0);
    queue = NULL;
    assert_int_equal(endings[2].callbacks, 1);
    assert_int_equal(endings[3].callbacks, 1);
}
