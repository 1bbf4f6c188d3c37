/* A user's program for ThreadSanitizer: threads share the nodes of a cluster, which stop under their calls.
 * It has no race, unless its argument names the place for one: threads, queue, log, trace or parameter. */
#undef NDEBUG
#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <quorate_test.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { NODES = 3, THREADS = 6, ROUNDS = 3, BURST = 8, TEXT_BYTES = 3000 };

static const char *planted = "";
static char unguarded[TEXT_BYTES];
static atomic_int rounds_done;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char last_text[64];

struct worker {
    pthread_t thread;
    struct quorate *node;
    struct quorate_db *db; /* keeps the node allocated after its stop */
    struct quorate_queue *shared;
    char *answer; /* A callback sets it. The worker reads it when its queue has no pending call. */
};

static void race_in(const char *place)
{
    if (strcmp(planted, place) == 0) {
        snprintf(unguarded, sizeof unguarded, "%s", place);
    }
}

/* The library adds no order between this thread and any other, because it makes no call. */
static void *race_beside(void *)
{
    while (atomic_load_explicit(&rounds_done, memory_order_relaxed) < THREADS * ROUNDS) {
        memset(unguarded, 'x', strlen(planted));
        poll(nullptr, 0, 1);
    }
    return nullptr;
}

static void keep(const char *text)
{
    pthread_mutex_lock(&lock);
    snprintf(last_text, sizeof last_text, "%s", text);
    pthread_mutex_unlock(&lock);
}

static void on_log(void *, const char *line)
{
    race_in("log");
    keep(line);
}

static void on_trace(void *, const struct quorate_trace *trace)
{
    race_in("trace");
    keep(trace->sql);
}

static void on_end(void *, const struct quorate_error *reason)
{
    keep(reason->text);
}

static void on_written(void *text, struct quorate_result *result, const struct quorate_error *error)
{
    race_in("queue");
    keep(error != nullptr ? error->text : text);
    free(text);
    quorate_result_free(result);
}

static void on_read(void *worker, struct quorate_result *result, const struct quorate_error *)
{
    ((struct worker *)worker)->answer = strdup("read");
    quorate_result_free(result);
}

static void use_queues(struct worker *w)
{
    struct quorate_queue *own;

    for (int i = 0; i < BURST; i++) {
        char *text = strdup("written");

        if (quorate_submit_kv_put(w->shared, nullptr, "n", "k", 1, text, 7, 0, on_written, text, nullptr) !=
            0) {
            free(text);
        }
    }
    assert(quorate_queue_new(w->node, QUORATE_QUEUE_THREAD, 0, &own, nullptr) == 0);
    w->answer = nullptr;
    quorate_submit_query(own, nullptr, QUORATE_LINEARIZABLE, "SELECT 1", nullptr, 0, on_read, w, nullptr);
    while (quorate_queue_pending(own) > 0) {
        poll(nullptr, 0, 1);
    }
    free(w->answer);
    quorate_queue_free(own);
}

static void use_statements(struct worker *w)
{
    struct quorate_stmt *rows;

    quorate_exec(w->db, "BEGIN; UPDATE t SET n = n + 1 WHERE rowid = 1; COMMIT", nullptr, nullptr, nullptr);
    quorate_exec(w->db, "ROLLBACK", nullptr, nullptr, nullptr);
    quorate_prepare(w->db, "SELECT text FROM t", -1, &rows, nullptr);
    while (quorate_step(rows) == QUORATE_DB_ROW) {
        keep((const char *)quorate_column_text(rows, 0));
    }
    quorate_finalize(rows);
}

static int use_calls(struct worker *w)
{
    const struct quorate_value text = {.type = QUORATE_TEXT, .bytes = unguarded, .len = sizeof unguarded};
    const bool shares = strcmp(planted, "parameter") == 0;
    struct quorate_transaction *transaction;
    struct quorate_response *response;
    struct quorate_status *status;
    struct quorate_result *result;
    struct quorate_blob *blob;

    quorate_query(w->node, QUORATE_NONE, "SELECT * FROM t ORDER BY text", nullptr, 0, &result, nullptr);
    quorate_result_free(result);
    quorate_get_status(w->node, &status, nullptr);
    quorate_status_free(status);
    quorate_request(w->node, nullptr, "GET", "/status", nullptr, nullptr, 0, &response, nullptr);
    quorate_response_free(response);
    if (quorate_begin(w->node, QUORATE_CONCURRENT, &transaction, nullptr) == 0) {
        quorate_transaction_execute(transaction, "INSERT INTO t VALUES (0, 'a')", nullptr, 0, nullptr,
                                    nullptr);
        quorate_commit(transaction, nullptr);
        quorate_transaction_free(transaction);
    }
    if (quorate_blob_create(w->node, nullptr, "b", nullptr, &blob, nullptr) == 0) {
        quorate_blob_write(blob, "bytes", 5, nullptr);
        quorate_blob_commit(blob, nullptr, nullptr);
        quorate_blob_close(blob);
    }
    return quorate_execute(
        w->node, shares ? "INSERT INTO t VALUES (0, ?)" : "INSERT INTO t VALUES (0, hex(randomblob(3000)))",
        &text, shares, nullptr, nullptr);
}

static void *work(void *worker)
{
    struct worker *w = worker;

    for (int round = 0; round < ROUNDS; round++) {
        race_in("threads");
        use_queues(w);
        use_statements(w);
        use_calls(w);
        close(open("/dev/null", O_RDONLY)); /* It gets a number that the node has used. */
        atomic_fetch_add_explicit(&rounds_done, 1, memory_order_relaxed);
    }
    quorate_db_close(w->db);
    return nullptr;
}

int main(int argc, char **argv)
{
    struct quorate_options *options = quorate_options_new();
    struct quorate_queue *shared[NODES];
    struct worker workers[THREADS];
    struct quorate_test *cluster;
    pthread_t racer;

    planted = argc > 1 ? argv[1] : "";
    pthread_create(&racer, nullptr, race_beside, nullptr);
    quorate_options_on_log(options, on_log, nullptr);
    quorate_options_on_trace(options, on_trace, nullptr);
    quorate_options_on_end(options, on_end, nullptr);
    quorate_options_set(options, "http", "127.0.0.1:0", nullptr);
    assert(quorate_test_start(NODES, options, &cluster, nullptr) == 0);
    for (int i = 0; i < THREADS; i++) {
        struct quorate *node = quorate_test_node(cluster, 1 + i % NODES);

        if (i < NODES) {
            assert(quorate_migrate(node, (const char *[]){"CREATE TABLE t (n, text)"}, 1, nullptr) == 0);
            assert(quorate_queue_new(node, QUORATE_QUEUE_THREAD, 0, &shared[i], nullptr) == 0);
        }
        workers[i] = (struct worker){.node = node, .shared = shared[i % NODES]};
        quorate_db_open(node, &workers[i].db);
        pthread_create(&workers[i].thread, nullptr, work, &workers[i]);
    }
    while (atomic_load_explicit(&rounds_done, memory_order_relaxed) < THREADS * (ROUNDS - 1)) {
        poll(nullptr, 0, 1);
    }
    quorate_stop(workers[0].node);
    quorate_test_free(cluster);
    for (int i = 0; i < THREADS; i++) {
        pthread_join(workers[i].thread, nullptr);
    }
    for (int i = 0; i < NODES; i++) {
        quorate_queue_free(shared[i]);
    }
    pthread_join(racer, nullptr);
    quorate_options_free(options);
}
