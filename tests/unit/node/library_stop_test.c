/* A stop during a call that has begun, but has not reached the node's loop. The call's arguments are in a
 * page without access rights. Its first use of them raises a signal, whose handler waits until the node has
 * stopped. AddressSanitizer reports any use of the freed node. */
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/mman.h>

#include "tests/unit/node/embedded.h"

static struct arguments {
    char text[16], path[128];
    int cancel;
    struct quorate_call_options options;
    struct quorate_member_change change;
    struct quorate_result *result;
    struct quorate_status *status;
    struct quorate_transaction *transaction;
    struct quorate_queue *queue;
    struct quorate_blob *blob;
    struct quorate_follower *follower;
} *arg;

static sem_t paused, stopped;

static void wait_for(sem_t *event)
{
    while (sem_wait(event) != 0) {
    }
}

static void pause_call(int number)
{
    sem_post(&paused);
    wait_for(&stopped);
}

static void *stop_in_pause(void *n)
{
    wait_for(&paused);
    embedded_stop(n);
    mprotect(arg, sizeof *arg, PROT_READ | PROT_WRITE);
    sem_post(&stopped);
    return NULL;
}

/* Returns the result of CALL, during which the node stops. */
static int stop_during(struct embedded *n, int (*call)(struct quorate *node))
{
    struct sigaction before, action = {.sa_handler = pause_call, .sa_flags = (int)SA_RESETHAND};
    pthread_t stopper;

    arg = mmap(NULL, sizeof *arg, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(arg, MAP_FAILED);
    *arg = (struct arguments){.text = "SELECT 1",
                              .options.size = sizeof arg->options,
                              .change = {.verb = QUORATE_MEMBER_REMOVE, .id = 2}};
    snprintf(arg->path, sizeof arg->path, "%s", scratch_path(&n->scratch, "copy"));
    sem_init(&paused, 0, 0);
    sem_init(&stopped, 0, 0);
    assert_int_equal(pthread_create(&stopper, NULL, stop_in_pause, n), 0);
    assert_int_equal(sigaction(SIGSEGV, &action, &before), 0);
    assert_int_equal(mprotect(arg, sizeof *arg, PROT_NONE), 0);
    quorate_limit_calls(0, &arg->cancel);

    int rv = call(n->node);

    assert_null(n->node);
    quorate_limit_calls(0, NULL);
    sigaction(SIGSEGV, &before, NULL);
    pthread_join(stopper, NULL);
    quorate_queue_free(arg->queue);
    munmap(arg, sizeof *arg);
    return rv;
}

#define STOP_TEST(name, code, call)                                                                          \
    static int call_##name(struct quorate *node)                                                             \
    {                                                                                                        \
        return call;                                                                                         \
    }                                                                                                        \
    STARTED_TEST(a_node_may_stop_at_the_start_of_##name)                                                     \
    {                                                                                                        \
        assert_int_equal(stop_during(n, call_##name), code);                                                 \
    }

STOP_TEST(a_write, QUORATE_CLOSED, quorate_execute(node, arg->text, NULL, 0, NULL, NULL))
STOP_TEST(a_read, QUORATE_CLOSED, quorate_query(node, QUORATE_NONE, arg->text, NULL, 0, &arg->result, NULL))
STOP_TEST(a_call_with_options, QUORATE_CLOSED,
          quorate_execute_with(node, &arg->options, "SELECT 1", NULL, 0, NULL, NULL))
STOP_TEST(a_put, QUORATE_CLOSED,
          quorate_kv_put(node, "ns", "k", 1, arg->text, 8, QUORATE_ANY_VERSION, NULL, NULL))
STOP_TEST(a_transaction, QUORATE_CLOSED, quorate_begin(node, 0, &arg->transaction, NULL))
STOP_TEST(a_wait, QUORATE_CLOSED, quorate_wait_ready(node, UINT64_MAX, NULL))
STOP_TEST(a_status_call, QUORATE_CLOSED, quorate_get_status(node, &arg->status, NULL))
STOP_TEST(a_membership_change, QUORATE_CLOSED, quorate_member_change(node, &arg->change, 0, NULL))
STOP_TEST(a_vacuum, QUORATE_CLOSED, quorate_vacuum(node, UINT64_MAX, &arg->result, NULL))
STOP_TEST(a_new_queue, QUORATE_OK, quorate_queue_new(node, 0, 0, &arg->queue, NULL))
STOP_TEST(a_blob_read, QUORATE_CLOSED, quorate_blob_open(node, NULL, QUORATE_NONE, "b", &arg->blob, NULL))
STOP_TEST(a_feed, QUORATE_CLOSED,
          quorate_follow(node, NULL, QUORATE_SOURCE_LOG, "l", NULL, 0, &arg->follower, NULL))
STOP_TEST(a_dump, QUORATE_CLOSED, quorate_dump(node, NULL, QUORATE_DUMP_SQLITE, NULL, arg->path, NULL, NULL))
STOP_TEST(a_backup, QUORATE_CLOSED, quorate_backup(node, NULL, arg->path, NULL, NULL))

STARTED_TEST(an_open_connection_keeps_the_handle_of_a_stopped_node_valid)
{
    struct quorate *node = n->node;
    struct quorate_db *db;

    assert_int_equal(quorate_db_open(node, &db), QUORATE_DB_OK);
    embedded_stop(n);

    assert_int_equal(quorate_execute(node, "SELECT 1", NULL, 0, NULL, NULL), QUORATE_CLOSED);
    assert_int_equal(quorate_wait_end(node, UINT64_MAX, NULL), QUORATE_CLOSED);
    quorate_stop(node);
    assert_int_equal(quorate_db_close(db), QUORATE_DB_OK);
}

static void stop_again(void *node, struct quorate_result *result, const struct quorate_error *error)
{
    quorate_result_free(result);
    quorate_stop(node);
}

STARTED_TEST(a_second_stop_in_a_callback_does_nothing)
{
    struct quorate_queue *queue;

    expect_ok(n, quorate_queue_new(n->node, 0, 0, &queue, &n->e));
    expect_ok(n, quorate_submit_execute(queue, NULL, "SELECT 1", NULL, 0, stop_again, n->node, &n->e));
    embedded_stop(n);

    assert_int_equal(quorate_queue_pending(queue), 1);
    expect_ok(n, quorate_queue_run(queue, UINT64_MAX, &n->e));
    assert_int_equal(quorate_queue_pending(queue), 0);
    quorate_queue_free(queue);
}
