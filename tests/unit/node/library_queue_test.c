/* Calls that do not block: their answers, order, limits and ends. */
#include <dirent.h>
#include <glob.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include "base/object.h"
#include "raft_glue/log/segment_pool.h"
#include "tests/unit/node/embedded.h"

enum { WAIT_MS = 60000, MANY = 300 };

#define INSERT "INSERT INTO t VALUES (?)"

/* How one call has ended. */
struct ending {
    unsigned callbacks;
    struct quorate_result *result;
    struct quorate_error error;
};

static struct quorate_queue *queue;
static struct ending endings[MANY];

static void note(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    struct ending *ending = ctx;

    ending->callbacks++;
    ending->result = result;
    ending->error = error != NULL ? *error : (struct quorate_error){.code = QUORATE_OK};
}

static void free_queue(void)
{
    assert_int_equal(quorate_queue_free(queue), 0);
    queue = NULL;
}

static void forget_endings(void)
{
    for (unsigned i = 0; i < MANY; i++) {
        quorate_result_free(endings[i].result);
    }
    memset(endings, 0, sizeof endings);
}

static void open_node(struct embedded *n)
{
    embedded_open(n);
    embedded_set(n, "request-timeout", "60s");
}

static void close_node(struct embedded *n)
{
    embedded_close(n);
    free_queue();
    forget_endings();
}

#define QUEUE_TEST(name) TEST_CASE_OPENED(name, struct embedded, n, open_node(n), close_node(n))

/* A node with the table t, and the queue. */
static void start_with_queue(struct embedded *n, unsigned flags, size_t capacity)
{
    embedded_start(n);
    embedded_execute(n, "CREATE TABLE t (x UNIQUE)");
    expect_ok(n, quorate_queue_new(n->node, flags, capacity, &queue, &n->e));
}

static int submit_insert(struct embedded *n, unsigned i)
{
    const struct quorate_value x = {.type = QUORATE_INTEGER, .integer = i};

    return quorate_submit_execute(queue, NULL, INSERT, &x, 1, note, &endings[i], &n->e);
}

static void submit_inserts(struct embedded *n, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        expect_ok(n, submit_insert(n, i));
    }
}

static void run_all(struct embedded *n)
{
    while (quorate_queue_pending(queue) > 0) {
        expect_ok(n, quorate_queue_run(queue, WAIT_MS, &n->e));
    }
}

static void expect_ending(unsigned i, enum quorate_code code, int reason)
{
    assert_int_equal(endings[i].callbacks, 1);
    assert_int_equal(endings[i].error.code, code);
    assert_int_equal(quorate_reason(&endings[i].error), reason);
    assert_true((endings[i].result != NULL) == (code == QUORATE_OK));
}

static bool is_readable(int timeout_ms)
{
    struct pollfd fd = {.fd = quorate_queue_fd(queue), .events = POLLIN};

    return poll(&fd, 1, timeout_ms) == 1;
}

/* ---- answers ---- */

QUEUE_TEST(an_event_loop_gets_the_answer_of_each_write)
{
    start_with_queue(n, 0, 0);
    assert_false(is_readable(0));

    submit_inserts(n, MANY);
    while (quorate_queue_pending(queue) > 0) {
        assert_true(is_readable(WAIT_MS));
        expect_ok(n, quorate_queue_run(queue, 0, &n->e));
    }

    assert_false(is_readable(0));
    assert_int_equal(quorate_queue_run(queue, 0, NULL), QUORATE_TIMEOUT);
    embedded_query(n, QUORATE_LINEARIZABLE, "SELECT rowid FROM t ORDER BY x");
    assert_int_equal(quorate_result_rows(n->result), MANY);
    for (unsigned i = 0; i < MANY; i++) {
        expect_ending(i, QUORATE_OK, QUORATE_OK);
        assert_int_equal(quorate_result_last_insert_id(endings[i].result),
                         quorate_result_value(n->result, i, 0).integer);
    }
}

QUEUE_TEST(reads_keys_and_procedures_answer_as_their_blocking_calls)
{
    const struct quorate_call_options once = {.size = sizeof once, .idempotency_key = "once"};
    struct ending *e = endings;
    start_with_queue(n, QUORATE_QUEUE_ORDERED, 0);

    quorate_submit_execute(queue, &once, "INSERT INTO t VALUES (7)", NULL, 0, note, e++, NULL);
    quorate_submit_execute(queue, &once, "INSERT INTO t VALUES (7)", NULL, 0, note, e++, NULL);
    quorate_submit_execute(queue, NULL, "INSERT INTO t VALUES (7)", NULL, 0, note, e++, NULL);
    quorate_submit_execute(queue, NULL, INSERT, NULL, 0, note, e++, NULL);
    quorate_submit_query(queue, NULL, QUORATE_LINEARIZABLE, "SELECT x FROM t", NULL, 0, note, e++, NULL);
    quorate_submit_kv_create(queue, NULL, "ns", "k", 1, "a", 1, note, e++, NULL);
    quorate_submit_kv_put(queue, NULL, "ns", "k", 1, "bc", 2, 1, note, e++, NULL);
    quorate_submit_kv_put(queue, NULL, "ns", "k", 1, "d", 1, 1, note, e++, NULL);
    quorate_submit_kv_get(queue, NULL, QUORATE_NONE, "ns", "k", 1, note, e++, NULL);
    quorate_submit_kv_touch(queue, NULL, "ns", "k", 1, 3600000, 2, 1, note, e++, NULL);
    quorate_submit_call(queue, NULL, "kv.put", "{\"ns\":\"ns\",\"key\":\"l\",\"value\":\"e\"}", note, e++,
                        NULL);
    quorate_submit_kv_delete(queue, NULL, "ns", "k", 1, 2, note, e++, NULL);
    quorate_submit_kv_get(queue, NULL, QUORATE_STRONG, "ns", "k", 1, note, e++, NULL);
    quorate_submit_kv_list(queue, NULL, QUORATE_WEAK, "ns", "", 0, "", 0, 10, note, e++, NULL);
    run_all(n);

    expect_ending(1, QUORATE_OK, QUORATE_OK);
    expect_ending(2, QUORATE_SQL, QUORATE_UNIQUE);
    expect_ending(3, QUORATE_INVALID, QUORATE_MISSING_PARAMETER);
    assert_int_equal(quorate_result_value(endings[4].result, 0, 0).integer, 7);
    assert_int_equal(quorate_result_key_version(endings[6].result), 2);
    expect_ending(7, QUORATE_CONFLICT, QUORATE_CONDITION_FAILED);
    assert_int_equal(quorate_reason_number(&endings[7].error), 2);
    assert_string_equal(quorate_result_key_value(endings[8].result).bytes, "bc");
    assert_string_equal(quorate_result_key_value(endings[9].result).bytes, "bc");
    expect_ending(12, QUORATE_NOT_FOUND, QUORATE_NOT_FOUND);
    assert_int_equal(quorate_result_rows(endings[13].result), 1);
    assert_string_equal(quorate_result_value(endings[13].result, 0, 0).bytes, "l");
}

QUEUE_TEST(an_ordered_queue_writes_in_the_order_of_the_submits)
{
    start_with_queue(n, QUORATE_QUEUE_ORDERED | QUORATE_QUEUE_THREAD, 0);

    /* The leader tries SQL before it goes into the log, and no key: unordered, the keys would come first. */
    for (unsigned i = 0; i < 20; i += 2) {
        expect_ok(n, submit_insert(n, i));
        expect_ok(n,
                  quorate_submit_kv_put(queue, NULL, "ns", "k", 1, "", 0, 0, note, &endings[i + 1], &n->e));
    }
    free_queue();

    for (unsigned i = 1; i < 20; i++) {
        assert_true(quorate_result_index(endings[i].result) > quorate_result_index(endings[i - 1].result));
    }
}

QUEUE_TEST(a_submit_that_is_refused_has_no_callback)
{
    const struct quorate_call_options no_size = {.timeout_ms = 1};
    struct quorate_queue *other;
    start_with_queue(n, QUORATE_QUEUE_THREAD, 0);

    expect_error(n, quorate_submit_execute(queue, NULL, NULL, NULL, 0, note, endings, &n->e), QUORATE_INVALID,
                 "SQL");
    expect_error(n, quorate_submit_execute(queue, NULL, "SELECT 1", NULL, 0, NULL, NULL, &n->e),
                 QUORATE_INVALID, "callback");
    expect_error(n, quorate_submit_execute(queue, &no_size, "SELECT 1", NULL, 0, note, endings, &n->e),
                 QUORATE_INVALID, "size");
    expect_error(n, quorate_submit_kv_get(queue, NULL, 9, "ns", "k", 1, note, endings, &n->e),
                 QUORATE_INVALID, "level");
    expect_error(n, quorate_queue_run(queue, 0, &n->e), QUORATE_INVALID, "thread");
    expect_error(n, quorate_queue_new(n->node, 4, 0, &other, &n->e), QUORATE_INVALID, "flags");
    expect_error(n, quorate_queue_new(n->node, 0, 65537, &other, &n->e), QUORATE_INVALID, "65536");

    assert_int_equal(quorate_queue_fd(queue), -1);
    free_queue();
    assert_int_equal(endings[0].callbacks, 0);
}

/* ---- limits ---- */

static void submit_another(void *n, struct quorate_result *result, const struct quorate_error *error)
{
    note(&endings[0], result, error);
    expect_ok(n, submit_insert(n, 2));
    assert_int_equal(submit_insert(n, 3), QUORATE_BUSY);
}

QUEUE_TEST(a_full_queue_refuses_all_but_the_next_call_of_a_callback)
{
    start_with_queue(n, QUORATE_QUEUE_ORDERED, 2);
    expect_ok(n, quorate_submit_execute(queue, NULL, "SELECT 1", NULL, 0, submit_another, n, &n->e));
    expect_ok(n, submit_insert(n, 1));

    assert_int_equal(submit_insert(n, 4), QUORATE_BUSY);
    assert_int_equal(quorate_reason(&n->e), QUORATE_QUEUE_FULL);
    assert_int_equal(quorate_reason_number(&n->e), 2);

    run_all(n);
    assert_int_equal(embedded_number(n, "SELECT sum(x) FROM t"), 1 + 2);
}

QUEUE_TEST(a_time_limit_and_a_cancel_flag_end_their_call_alone)
{
    static const char endless[] =
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT count(*) FROM c";
    static int cancel;
    const struct quorate_call_options brief = {.size = sizeof brief, .timeout_ms = 50};
    const struct quorate_call_options cancellable = {.size = sizeof cancellable, .cancel = &cancel};
    struct quorate_transaction *holds_up_writes;
    embedded_set(n, "transaction-turn", "1h");
    embedded_set(n, "transaction-timeout", "1h");
    start_with_queue(n, 0, 0);
    expect_ok(n, quorate_begin(n->node, 0, &holds_up_writes, &n->e));
    expect_ok(n, quorate_transaction_execute(holds_up_writes, "DELETE FROM t", NULL, 0, NULL, &n->e));

    quorate_submit_execute(queue, &cancellable, "INSERT INTO t VALUES (10)", NULL, 0, note, &endings[0],
                           NULL);
    expect_ok(n, submit_insert(n, 1));
    quorate_submit_query(queue, &brief, QUORATE_NONE, endless, NULL, 0, note, &endings[2], NULL);
    expect_ok(n, quorate_queue_run(queue, WAIT_MS, &n->e));
    expect_ending(2, QUORATE_TIMEOUT, QUORATE_TIMEOUT);
    __atomic_store_n(&cancel, 1, __ATOMIC_RELEASE);
    expect_ok(n, quorate_queue_run(queue, WAIT_MS, &n->e));
    quorate_transaction_free(holds_up_writes);
    quorate_submit_kv_put(queue, &cancellable, "ns", "k", 1, "", 0, 0, note, &endings[3], NULL);
    run_all(n);

    expect_ending(0, QUORATE_TIMEOUT, QUORATE_CANCELLED);
    expect_ending(3, QUORATE_TIMEOUT, QUORATE_CANCELLED);
    assert_int_equal(embedded_number(n, "SELECT sum(x) FROM t"), 1);
}

QUEUE_TEST(a_cancelled_call_of_an_ordered_queue_does_not_wait_for_the_call_before_it)
{
    static int cancel;
    const struct quorate_call_options cancellable = {.size = sizeof cancellable, .cancel = &cancel};
    struct quorate_transaction *holds_up_writes;
    embedded_set(n, "transaction-turn", "1h");
    embedded_set(n, "transaction-timeout", "1h");
    start_with_queue(n, QUORATE_QUEUE_ORDERED, 0);
    expect_ok(n, quorate_begin(n->node, 0, &holds_up_writes, &n->e));
    expect_ok(n, quorate_transaction_execute(holds_up_writes, "DELETE FROM t", NULL, 0, NULL, &n->e));
    expect_ok(n, submit_insert(n, 1));
    quorate_submit_execute(queue, &cancellable, "INSERT INTO t VALUES (10)", NULL, 0, note, &endings[0],
                           NULL);
    expect_ok(n, submit_insert(n, 2));

    __atomic_store_n(&cancel, 1, __ATOMIC_RELEASE);

    assert_true(is_readable(WAIT_MS));
    expect_ok(n, quorate_queue_run(queue, 0, &n->e));
    expect_ending(0, QUORATE_TIMEOUT, QUORATE_CANCELLED);
    assert_int_equal(quorate_queue_pending(queue), 2);
    quorate_transaction_free(holds_up_writes);
    run_all(n);
    assert_int_equal(embedded_number(n, "SELECT sum(x) FROM t"), 3);
}

/* ---- callbacks ---- */

static atomic_uint stops_refused;

static void count_refused_stops(UNUSED void *ctx, const char *line)
{
    stops_refused += strstr(line, "stop_refused") != NULL;
}

static void make_calls_that_wait(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    struct embedded *n = ctx;
    struct quorate_transaction *transaction;
    struct quorate *other;

    note(&endings[0], result, error);
    quorate_execute(n->node, "DROP TABLE t", NULL, 0, NULL, &endings[1].error);
    quorate_query_with(n->node, NULL, QUORATE_NONE, "SELECT 1", NULL, 0, NULL, &endings[2].error);
    quorate_begin(n->node, 0, &transaction, &endings[3].error);
    quorate_wait_ready(n->node, WAIT_MS, &endings[4].error);
    quorate_wait_end(n->node, WAIT_MS, &endings[5].error);
    quorate_start(n->options, &other, &endings[6].error);
    quorate_queue_run(queue, WAIT_MS, &endings[7].error);
    endings[8].error.code = (enum quorate_code)quorate_queue_free(queue);
    quorate_stop(n->node);
}

QUEUE_TEST(calls_that_wait_are_refused_in_a_callback)
{
    quorate_options_on_log(n->options, count_refused_stops, NULL);
    start_with_queue(n, 0, 0);

    expect_ok(n, quorate_submit_execute(queue, NULL, "SELECT 1", NULL, 0, make_calls_that_wait, n, &n->e));
    run_all(n);

    for (unsigned i = 1; i <= 7; i++) {
        assert_int_equal(endings[i].error.code, QUORATE_INVALID);
        assert_int_equal(quorate_reason(&endings[i].error), QUORATE_IN_CALLBACK);
    }
    assert_int_equal(endings[8].error.code, QUORATE_INVALID);
    assert_int_equal(embedded_number(n, "SELECT count(*) FROM t"), 0);
    embedded_stop(n);
    assert_int_equal(stops_refused, 1);
}

static sem_t hangs, goes_on;

static void hang(void *ctx, struct quorate_result *result, const struct quorate_error *error)
{
    note(ctx, result, error);
    sem_post(&hangs);
    while (sem_wait(&goes_on) != 0) {
    }
}

/* The loop that answers these calls is the one that sends heartbeats. */
QUEUE_TEST(the_node_serves_and_stops_while_a_callback_hangs)
{
    sem_init(&hangs, 0, 0);
    sem_init(&goes_on, 0, 0);
    start_with_queue(n, QUORATE_QUEUE_THREAD, 0);
    expect_ok(n, quorate_submit_execute(queue, NULL, "SELECT 1", NULL, 0, hang, &endings[1], &n->e));
    while (sem_wait(&hangs) != 0) {
    }

    expect_ok(n, submit_insert(n, 0));
    while (embedded_number(n, "SELECT count(*) FROM t") == 0) {
    }
    embedded_execute(n, "DELETE FROM t");
    embedded_stop(n);

    assert_int_equal(quorate_queue_pending(queue), 2);
    sem_post(&goes_on);
    free_queue();
    expect_ending(0, QUORATE_OK, QUORATE_OK);
}

/* ---- ends ---- */

/* Starts the node again. It must have each of the COUNT inserts that succeeded, and none that was refused. */
static void expect_rows_as_answered(struct embedded *n, unsigned count)
{
    bool stored[MANY] = {false};

    embedded_start(n);
    embedded_query(n, QUORATE_LINEARIZABLE, "SELECT x FROM t WHERE typeof(x) = 'integer'");
    for (size_t row = 0; row < quorate_result_rows(n->result); row++) {
        stored[quorate_result_value(n->result, row, 0).integer] = true;
    }
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(endings[i].callbacks, 1);
        assert_true(endings[i].error.code == QUORATE_UNKNOWN ||
                    stored[i] == (endings[i].error.code == QUORATE_OK));
    }
}

static void stop_among_calls(struct embedded *n, unsigned flags)
{
    static char large[1200 * 1000]; /* goes into the log in parts */
    const struct quorate_value value = {.type = QUORATE_BLOB, .bytes = large, .len = sizeof large};
    struct ending *others = &endings[MANY - 2];
    start_with_queue(n, flags, 0);
    expect_ok(n, quorate_submit_execute(queue, NULL, INSERT, &value, 1, note, &others[0], &n->e));
    submit_inserts(n, MANY - 2);
    quorate_submit_query(queue, NULL, QUORATE_LINEARIZABLE, "SELECT 1", NULL, 0, note, &others[1], NULL);

    embedded_stop(n);

    assert_int_equal(submit_insert(n, 0), QUORATE_CLOSED);
    free_queue();
    assert_true(others[0].callbacks == 1 && others[1].callbacks == 1);
    expect_rows_as_answered(n, MANY - 2);
}

QUEUE_TEST(each_call_ends_once_when_the_node_stops)
{
    stop_among_calls(n, QUORATE_QUEUE_THREAD);
}

QUEUE_TEST(each_call_of_an_ordered_queue_ends_once_when_the_node_stops)
{
    stop_among_calls(n, QUORATE_QUEUE_ORDERED);
}

/* After its start the node makes log files in the background. */
static void wait_for_log_files(struct embedded *n)
{
    size_t count = 0;

    for (unsigned ms = 0; count < 1 + POOL_READY; ms++) {
        glob_t found;

        assert_true(ms < WAIT_MS);
        poll(NULL, 0, 1);
        count = glob(scratch_path(&n->scratch, "log/segment-*"), 0, NULL, &found) == 0 ? found.gl_pathc : 0;
        globfree(&found);
    }
}

QUEUE_TEST(each_call_ends_once_when_the_node_fails)
{
    static char large[1200 * 1000];
    const struct quorate_value value = {.type = QUORATE_BLOB, .bytes = large, .len = sizeof large};
    struct rlimit before, none;
    struct quorate_error reason;
    unsigned count = 0;
    start_with_queue(n, 0, 0);
    wait_for_log_files(n); /* else the limit can end the node before the first call */
    getrlimit(RLIMIT_FSIZE, &before);
    none = (struct rlimit){.rlim_cur = 1000 * 1000, .rlim_max = before.rlim_max};

    assert_int_equal(setrlimit(RLIMIT_FSIZE, &none), 0);
    expect_ok(n, quorate_submit_execute(queue, NULL, INSERT, &value, 1, note, &endings[MANY - 1], &n->e));
    while (count < MANY - 1 && submit_insert(n, count) == 0) {
        count++;
    }
    int ended = quorate_wait_end(n->node, WAIT_MS, &reason);
    setrlimit(RLIMIT_FSIZE, &before);

    assert_int_equal(ended, 0);
    run_all(n);
    assert_int_equal(endings[MANY - 1].callbacks, 1);
    assert_int_equal(quorate_reason(&reason), reason.code);
    assert_int_equal(quorate_execute(n->node, "SELECT 1", NULL, 0, NULL, &n->e), QUORATE_CLOSED);
    assert_int_equal(quorate_reason(&n->e), QUORATE_NODE_FAILED);
    embedded_stop(n);
    expect_rows_as_answered(n, count);
}

static atomic_uint submitted, answered;

static void count_answer(UNUSED void *ctx, struct quorate_result *result,
                         UNUSED const struct quorate_error *error)
{
    quorate_result_free(result);
    answered++;
}

static void *submit_until_closed(UNUSED void *arg)
{
    int rv;

    do {
        rv = quorate_submit_kv_put(queue, NULL, "ns", "k", 1, "v", 1, 0, count_answer, NULL, NULL);
        submitted += rv == 0;
        if (rv == QUORATE_BUSY) {
            poll(NULL, 0, 1);
        }
    } while (rv != QUORATE_CLOSED);
    return NULL;
}

QUEUE_TEST(threads_submit_to_one_queue_until_the_node_stops)
{
    pthread_t threads[3];
    start_with_queue(n, 0, 50);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, submit_until_closed, NULL), 0);
    }
    while (answered < MANY) {
        expect_ok(n, quorate_queue_run(queue, WAIT_MS, &n->e));
    }

    embedded_stop(n);
    run_all(n); /* a full queue would go on answering QUORATE_BUSY */
    for (unsigned i = 0; i < 3; i++) {
        pthread_join(threads[i], NULL);
    }
    free_queue();

    assert_int_equal(answered, submitted);
}

QUEUE_TEST(a_child_process_leaves_the_answers_to_its_parent)
{
    int status;
    start_with_queue(n, 0, 0);
    expect_ok(n, submit_insert(n, 0));
    assert_true(is_readable(WAIT_MS));

    pid_t child = fork();
    if (child == 0) {
        bool refused =
            quorate_queue_run(queue, 0, &n->e) == QUORATE_CLOSED && quorate_reason(&n->e) == QUORATE_FORKED;
        _exit(refused && quorate_queue_free(queue) == 0 ? 0 : 1);
    }

    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_true(is_readable(0));
}

static unsigned count_names(const char *path)
{
    DIR *dir = opendir(path);
    unsigned count = 0;

    assert_non_null(dir);
    while (readdir(dir) != NULL) {
        count++;
    }
    closedir(dir);
    return count;
}

static void start_submit_and_stop(struct embedded *n, unsigned flags)
{
    embedded_start(n);
    expect_ok(n, quorate_queue_new(n->node, flags, 0, &queue, &n->e));
    for (unsigned i = 0; i < 10; i++) {
        expect_ok(n, quorate_submit_kv_put(queue, NULL, "ns", "k", 1, "v", 1, 0, note, &endings[i], &n->e));
    }
    embedded_stop(n);
    free_queue();
    forget_endings();
}

/* A thread that was joined may be listed for another moment. */
static unsigned threads_above(unsigned count)
{
    for (unsigned ms = 0; ms < WAIT_MS && count_names("/proc/self/task") > count; ms++) {
        poll(NULL, 0, 1);
    }
    unsigned now = count_names("/proc/self/task");
    return now > count ? now - count : 0;
}

/* LeakSanitizer finds memory. LIBRARY_STARTS in the environment says how many starts. */
QUEUE_TEST(starts_and_stops_leave_no_descriptor_and_no_thread)
{
    const char *given = getenv("LIBRARY_STARTS");
    unsigned long starts = given != NULL ? strtoul(given, NULL, 10) : 4;
    embedded_set(n, "small", "true");
    embedded_set(n, "http", "127.0.0.1:0");
    start_submit_and_stop(n, 0); /* libuv keeps a pipe for the process */
    unsigned descriptors = count_names("/proc/self/fd"), threads = count_names("/proc/self/task");

    for (unsigned i = 0; i < starts; i++) {
        start_submit_and_stop(n, i % 4); /* each combination of flags */
    }

    assert_int_equal(count_names("/proc/self/fd"), descriptors);
    assert_int_equal(threads_above(threads), 0);
}
