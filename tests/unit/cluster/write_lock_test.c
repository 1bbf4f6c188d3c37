/* Which ticket gets the write lock, and when. The test fakes consensus, the applier and the clock. */
#include "cluster/requests/write_lock.h"

#include "raft_glue/applier.h"
#include "tests/unit/test.h"

enum { SECOND_US = 1000000, CLIENTS = 4 };

struct client {
    struct write_lock_ticket ticket;
    enum { NOT_NOTIFIED, HAS_LOCK, REFUSED } state;
};

static struct {
    struct env env;
    struct consensus_status raft;
    uint64_t last; /* of the log */
    struct store_position applied;
    struct context context;
    struct write_lock write_lock;
    uint64_t now_us;
    struct client client[CLIENTS];
} scene;

static uint64_t now_us(struct env *env)
{
    return scene.now_us;
}

static struct env_timer *timer_new(struct env *env, void (*fire)(void *owner), void *owner)
{
    return (struct env_timer *)(void *)&scene;
}

static void timer_start(struct env_timer *timer, uint64_t at_us)
{
}

uint64_t batcher_last_index(const struct batcher *b)
{
    return scene.last;
}

const struct store_position *applier_position(const struct applier *a)
{
    return &scene.applied;
}

static int set_up(void **state)
{
    static const struct env_ops ops = {.now_us = now_us, .timer_new = timer_new, .timer_start = timer_start};
    static const struct replica_config config = {.transaction_turn_ms = 5000};

    memset(&scene, 0, sizeof scene);
    scene.env.ops = &ops;
    scene.raft.leads = true;
    scene.context = (struct context){.config = &config, .env = &scene.env, .raft = &scene.raft};
    scene.write_lock.context = &scene.context;
    scene.now_us = SECOND_US;
    return write_lock_open(&scene.write_lock, NULL);
}

#define LOCK_TEST(name) TEST_CASE_WITH(name, set_up, NULL)

static void on_notified(struct write_lock_ticket *ticket, bool is_granted)
{
    CONTAINER_OF(ticket, struct client, ticket)->state = is_granted ? HAS_LOCK : REFUSED;
}

static void begin(unsigned i, uint64_t client)
{
    scene.client[i] =
        (struct client){.ticket = {.notify = on_notified, .is_exclusive = true, .client = client}};
    write_lock_wait(&scene.write_lock, &scene.client[i].ticket);
    write_lock_poll(&scene.write_lock);
}

/* Returns true if the write may proceed at once. */
static bool send_write(unsigned i, const char *sql, bool is_low_priority)
{
    struct buf bytes = {.max = SIZE_MAX};
    struct command command;

    command_put_sql(&bytes, COMMAND_SQL_EXECUTE, 0, 1);
    command_put_statement(&bytes, sql, strlen(sql), 0);
    assert_int_equal(command_decode(bytes.data, bytes.len, &command, NULL), 0);
    scene.client[i] = (struct client){.ticket = {.notify = on_notified, .is_low_priority = is_low_priority}};
    bool may_proceed = write_lock_take_for(&scene.write_lock, &scene.client[i].ticket, &command);
    buf_close(&bytes);
    return may_proceed;
}

static void release(unsigned i)
{
    write_lock_release(&scene.write_lock, &scene.client[i].ticket);
    write_lock_poll(&scene.write_lock);
}

static void wait_seconds(unsigned seconds)
{
    scene.now_us += (uint64_t)seconds * SECOND_US;
    write_lock_poll(&scene.write_lock);
}

LOCK_TEST(a_transaction_waits_until_the_writes_before_it_have_ended)
{
    assert_true(send_write(0, "DELETE FROM t", false));
    begin(1, 1);
    assert_false(send_write(2, "DELETE FROM t", false));
    assert_int_equal(scene.client[1].state, NOT_NOTIFIED);
    release(0);
    assert_int_equal(scene.client[1].state, HAS_LOCK);
    assert_int_equal(scene.client[2].state, NOT_NOTIFIED);
}

LOCK_TEST(it_also_waits_for_a_write_that_was_withdrawn_in_the_log)
{
    assert_true(send_write(0, "DELETE FROM t", false));
    scene.last = 7;
    write_lock_wait_for_log(&scene.write_lock);
    release(0);
    begin(1, 1);
    assert_int_equal(scene.client[1].state, NOT_NOTIFIED);
    scene.applied.index = 7;
    write_lock_poll(&scene.write_lock);
    assert_int_equal(scene.client[1].state, HAS_LOCK);
}

LOCK_TEST(a_wrong_transition_is_reported_and_stops_nothing)
{
    struct command recount = {.op = COMMAND_RECOUNT};

    assert_true(write_lock_take_for(&scene.write_lock, &scene.client[0].ticket, &recount));
    assert_null(write_lock_check_state(&scene.write_lock, 1));

    assert_true(write_lock_take_for(&scene.write_lock, &scene.client[0].ticket, &recount));

    assert_non_null(
        strstr(write_lock_check_state(&scene.write_lock, 2), "TICKET_GRANTED is followed only by"));
}

LOCK_TEST(single_writes_go_before_the_next_transaction)
{
    begin(0, 1);
    begin(1, 2);
    assert_false(send_write(2, "DELETE FROM t", false));
    release(0);
    assert_int_equal(scene.client[2].state, HAS_LOCK);
    assert_int_equal(scene.client[1].state, NOT_NOTIFIED);
    release(2);
    assert_int_equal(scene.client[1].state, HAS_LOCK);
}

LOCK_TEST(reads_and_procedures_of_stores_need_no_write_lock)
{
    begin(0, 1);
    assert_true(send_write(1, "CALL queue.put('q', 1); SELECT 1", false));
    assert_true(send_write(1, "CALL \"log.append\"", false));
    assert_false(send_write(1, "CALL queue.put('q', 1); DELETE FROM t", false));
    assert_false(send_write(2, "CALL my_procedure()", false));
}

LOCK_TEST(the_holder_is_overdue_after_its_limit_if_more_than_a_job_waits)
{
    begin(0, 1);
    assert_false(send_write(1, "CALL nightly_job()", true));
    wait_seconds(4);
    assert_false(send_write(2, "DELETE FROM t", false));
    assert_false(write_lock_is_overdue(&scene.write_lock, 0));
    wait_seconds(1);
    assert_true(write_lock_is_overdue(&scene.write_lock, 0));
    release(2);
    assert_false(write_lock_is_overdue(&scene.write_lock, 0));
}

LOCK_TEST(a_client_backs_off_for_as_long_as_it_has_made_others_wait)
{
    begin(0, 1);
    assert_false(send_write(1, "DELETE FROM t", false));
    wait_seconds(3);
    release(0);
    release(1);
    begin(0, 1);
    assert_true(send_write(1, "DELETE FROM t", false));
    release(1);
    begin(2, 2);
    assert_int_equal(scene.client[2].state, HAS_LOCK);
    release(2);
    wait_seconds(2);
    assert_int_equal(scene.client[0].state, NOT_NOTIFIED);
    wait_seconds(1);
    assert_int_equal(scene.client[0].state, HAS_LOCK);
}

LOCK_TEST(its_transactions_that_already_wait_back_off_too)
{
    begin(0, 1);
    begin(1, 1);
    begin(2, 2);
    wait_seconds(5);
    release(0);
    assert_int_equal(scene.client[2].state, HAS_LOCK);
    release(2);
    wait_seconds(5);
    assert_int_equal(scene.client[1].state, HAS_LOCK);
}

LOCK_TEST(it_does_not_back_off_for_its_own_transactions)
{
    begin(0, 1);
    begin(1, 1);
    wait_seconds(3);
    release(0);
    release(1);
    begin(2, 1);
    assert_int_equal(scene.client[2].state, HAS_LOCK);
}

LOCK_TEST(all_waiters_are_refused_when_the_node_leads_no_longer)
{
    begin(0, 1);
    begin(1, 2);
    assert_false(send_write(2, "DELETE FROM t", false));
    scene.raft.leads = false;
    write_lock_poll(&scene.write_lock);
    assert_int_equal(scene.client[1].state, REFUSED);
    assert_int_equal(scene.client[2].state, REFUSED);
    assert_int_equal(write_lock_waiters(&scene.write_lock), 0);
}

static void request_for_validation(void)
{
    scene.client[0] =
        (struct client){.ticket = {.notify = on_notified, .is_exclusive = true, .is_for_validation = true}};
    write_lock_wait(&scene.write_lock, &scene.client[0].ticket);
    write_lock_poll(&scene.write_lock);
}

/* That many COMMITS release the lock to two single writes. These end, and the next COMMITs request it. */
static void alternate(uint64_t commits)
{
    request_for_validation();
    assert_false(send_write(1, "DELETE FROM t", false));
    assert_false(send_write(2, "DELETE FROM t", false));
    write_lock_yield_to_writes(&scene.write_lock, commits);
    release(0);
    request_for_validation();
    release(1);
    release(2);
}

LOCK_TEST(many_single_writes_go_twice_between_two_rounds_of_commits)
{
    alternate(2);

    assert_true(send_write(1, "DELETE FROM t", false));
    assert_true(send_write(2, "DELETE FROM t", false));
    assert_false(send_write(3, "DELETE FROM t", false));
    release(1);
    release(2);
    assert_int_equal(scene.client[0].state, HAS_LOCK);
}

LOCK_TEST(commits_wait_only_briefly_for_single_writes_that_do_not_arrive)
{
    alternate(2);
    assert_int_equal(scene.client[0].state, NOT_NOTIFIED);

    scene.now_us += SECOND_US / 100;
    write_lock_poll(&scene.write_lock);

    assert_int_equal(scene.client[0].state, HAS_LOCK);
}

LOCK_TEST(many_commits_do_not_wait_for_few_single_writes)
{
    alternate(8);

    assert_int_equal(scene.client[0].state, HAS_LOCK);
}
