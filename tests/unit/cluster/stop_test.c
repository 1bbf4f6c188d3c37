/* How a replica stops: it hands over, ends what is under way, and leaves nobody waiting. */
#include "tests/unit/cluster/cluster.h"

#include "cluster/replica/replica_status.h"

static unsigned stopped;

static void on_stopped(void *ctx)
{
    stopped++;
}

static int set_up_nodes(unsigned count)
{
    stopped = 0;
    cluster_new(13);
    cluster_encrypt();
    group_init(&cluster, cluster.sim, count);
    return 0;
}

static int set_up(void **state)
{
    return set_up_nodes(3);
}

static int set_up_one(void **state)
{
    return set_up_nodes(1);
}

static int set_up_five(void **state)
{
    return set_up_nodes(5);
}

static void put(struct group_node *node, const char *key)
{
    expect_done(ask_put(&client.a, node, key, "x"));
}

/* STOPPED comes within MS, once. */
static void expect_stopped(uint64_t ms)
{
    uint64_t from = sim_now_us(cluster.sim);
    CLUSTER_UNTIL(stopped == 1);
    assert_in_range(sim_now_us(cluster.sim) - from, 0, ms * 1000);
    cluster_run_ms(1000);
    assert_int_equal(stopped, 1);
}

CLUSTER_TEST(a_leader_hands_over_before_it_stops, set_up)
{
    struct group_node *leader = cluster_settled(), *next;
    uint64_t from = sim_now_us(cluster.sim);

    replica_stop(leader->replica, on_stopped);
    assert_int_equal(stopped, 0);
    assert_string_equal(status_of(leader).state, "stopping");
    assert_false(status_of(leader).ready);
    CLUSTER_UNTIL(cluster_leader() != NULL && cluster_leader() != leader);
    assert_in_range(sim_now_us(cluster.sim) - from, 0, 100000); /* nobody waited for silence */

    next = cluster_leader();
    expect_stopped(500);
    group_kill(leader);
    put(next, "key");
}

CLUSTER_TEST(a_leader_that_stops_hands_over_to_who_is_there, set_up_five)
{
    struct group_node *leader = cluster_settled();

    group_kill(cluster_follower(0));
    cluster_run_ms(100);
    uint64_t from = sim_now_us(cluster.sim);
    replica_stop(leader->replica, on_stopped);
    CLUSTER_UNTIL(cluster_leader() != NULL && cluster_leader() != leader);
    assert_in_range(sim_now_us(cluster.sim) - from, 0, 100000);
}

CLUSTER_TEST(a_follower_stops_without_disturbing_anybody, set_up)
{
    struct group_node *leader = cluster_settled(), *follower = cluster_follower(0);
    uint64_t term = status_of(leader).term;

    replica_stop(follower->replica, on_stopped);
    put(leader, "key");
    expect_stopped(500);
    group_kill(follower);
    put(leader, "key");
    assert_int_equal(status_of(leader).term, term);
}

CLUSTER_TEST(a_sole_node_stops, set_up_one)
{
    struct group_node *node = cluster_settled();

    put(node, "key");
    replica_stop(node->replica, on_stopped);
    expect_stopped(500);
    group_kill(node);
    group_boot(node);
    expect_shown(ask_get(&client.a, cluster_settled(), "key"), "v1 x");
}

CLUSTER_TEST(a_node_that_has_just_been_opened_stops, set_up)
{
    replica_stop(cluster.nodes[0].replica, on_stopped);
    expect_stopped(2500);
}

CLUSTER_TEST(a_node_that_stops_takes_nothing_new, set_up)
{
    struct group_node *leader = cluster_settled();

    replica_stop(leader->replica, on_stopped);
    ask_put(&client.a, leader, "key", "x");
    client.b.request.level = READ_NONE;
    ask_get(&client.b, leader, "key");
    expect_failed(&client.a, Q_CLOSED, "this node is stopping");
    expect_failed(&client.b, Q_CLOSED, "this node is stopping");
    expect_stopped(500);
}

CLUSTER_TEST(what_was_under_way_is_answered_before_the_stop, set_up)
{
    struct group_node *leader = cluster_settled();

    ask_put(&client.a, leader, "key", "x");
    cluster_run_ms(0);
    sim_step(cluster.sim); /* the batcher has sent it */
    ask_get(&client.b, leader, "key");
    replica_stop(leader->replica, on_stopped);
    CLUSTER_UNTIL(stopped == 1);
    assert_int_equal(client.a.done, 1);
    assert_int_equal(client.b.done, 1);
}

/* Somebody asks between the last step of the stop and its end. */
static void on_last_line(void *ctx, struct group_node *node, const char *line)
{
    if (strncmp(line, "stopped ", 8) == 0) {
        ask_put(&client.a, node, "key", "x");
    }
}

static void on_stopped_with_answer(void *ctx)
{
    assert_int_equal(client.a.done, 1);
    assert_int_equal(client.a.code, Q_CLOSED);
    stopped++;
}

CLUSTER_TEST(the_last_who_asks_a_node_that_stops_is_answered, set_up_one)
{
    struct group_node *node = cluster_settled();

    cluster.watch.said = on_last_line;
    replica_stop(node->replica, on_stopped_with_answer);
    CLUSTER_UNTIL(stopped == 1);
}

CLUSTER_TEST(a_write_through_a_follower_survives_the_leaders_stop, set_up)
{
    struct group_node *leader = cluster_settled(), *follower = cluster_follower(0);
    uint64_t last = status_of(leader).log_last;

    ask_put(&client.a, follower, "key", "x");
    CLUSTER_UNTIL(status_of(leader).log_last > last); /* in the leader's log, not yet answered */
    assert_int_equal(client.a.done, 0);
    replica_stop(leader->replica, on_stopped);
    expect_shown(&client.a, "put 1");
    CLUSTER_UNTIL(stopped == 1);
}

CLUSTER_TEST(a_leader_on_a_slow_network_answers_its_followers_before_it_goes, set_up)
{
    struct sim_net_faults slow = {.delay_min_us = 45000, .delay_max_us = 55000};
    struct group_node *leader = cluster_settled(), *follower = cluster_follower(0);
    uint64_t last = status_of(leader).log_last;

    sim_net_set_faults(sim_network(cluster.sim), &slow);
    ask_put(&client.a, follower, "key", "x");
    CLUSTER_UNTIL(status_of(leader).log_last > last);
    replica_stop(leader->replica, on_stopped);
    expect_shown(&client.a, "put 1");
    CLUSTER_UNTIL(stopped == 1);
}

/* Requests that nobody will answer. */

CLUSTER_TEST(a_stop_does_not_wait_for_what_waits_for_others, set_up)
{
    struct group_node *leader = cluster_settled(), *follower = cluster_follower(0);

    cluster_cut(follower, true);
    client.a.request.timeout_ms = client.b.request.timeout_ms = 600000;
    ask_get(&client.a, follower, "key");
    ask_put(&client.b, follower, "key", "x");
    replica_stop(follower->replica, on_stopped);
    expect_stopped(3000);
    assert_int_equal(client.a.done, 1);
    assert_int_equal(client.b.done, 1);
    assert_int_not_equal(client.a.code, Q_OK);
    assert_int_equal(client.b.code, Q_UNKNOWN);
    (void)leader;
}

CLUSTER_TEST(a_leader_that_is_alone_stops_in_time, set_up)
{
    struct group_node *leader = cluster_settled();

    cluster_cut(leader, true);
    client.a.request.timeout_ms = client.b.request.timeout_ms = 600000;
    ask_put(&client.a, leader, "key", "x");
    ask_get(&client.b, leader, "key");
    cluster_run_ms(5);
    replica_stop(leader->replica, on_stopped);
    expect_stopped(3000);
    assert_int_equal(client.a.code, Q_UNKNOWN);
    assert_int_equal(client.b.done, 1);
}

CLUSTER_TEST(a_node_that_lags_stops_in_time, set_up)
{
    struct group_node *leader = cluster_settled(), *follower = cluster_follower(0);
    struct sim_disk_faults stuck = {.stuck = true};

    sim_node_disk_faults(follower->machine, &stuck);
    put(leader, "key");
    client.b.request.timeout_ms = 600000;
    client.b.request.only_index = true;  /* which the leader cannot answer in its place */
    ask_get(&client.b, follower, "key"); /* catches up for ever */
    cluster_run_ms(500);
    assert_int_equal(client.b.done, 0);
    replica_stop(follower->replica, on_stopped);
    CLUSTER_UNTIL(client.b.done == 1);
    assert_int_equal(client.b.code, Q_CLOSED);
}

/* Waiting for an index. */

struct waiting {
    struct replica_wait wait;
    unsigned done;
    enum error_code code;
    struct group_node *node;
    bool again;
};

static void on_reached(struct replica_wait *wait, const struct error *failed)
{
    struct waiting *w = CONTAINER_OF(wait, struct waiting, wait);
    w->done++;
    w->code = failed ? failed->code : Q_OK;
    if (w->again) {
        w->again = false;
        w->wait.index++;
        replica_wait(w->node->replica, &w->wait);
    }
}

static void wait_for(struct waiting *w, struct group_node *node, uint64_t index, uint64_t ms)
{
    *w = (struct waiting){.node = node};
    w->wait.index = index;
    w->wait.deadline_ms = env_now_ms(sim_node_env(node->machine)) + ms;
    w->wait.reached = on_reached;
    replica_wait(node->replica, &w->wait);
    assert_int_equal(w->done, 0);
}

CLUSTER_TEST(who_waits_for_an_index_hears_of_it, set_up)
{
    struct group_node *leader = cluster_settled(), *follower = cluster_follower(0);
    uint64_t applied = status_of(follower).applied;
    struct waiting there, next, late;

    wait_for(&there, follower, applied, 5000);
    wait_for(&next, follower, applied + 1, 60000);
    next.again = true;
    wait_for(&late, follower, applied + 100, 500);
    CLUSTER_UNTIL(there.done == 1);
    assert_int_equal(there.code, Q_OK);
    assert_int_equal(next.done, 0);

    put(leader, "key");
    CLUSTER_UNTIL(next.done == 1);
    assert_int_equal(next.code, Q_OK);
    CLUSTER_UNTIL(late.done == 1);
    assert_int_equal(late.code, Q_TIMEOUT);
    put(leader, "key");
    CLUSTER_UNTIL(next.done == 2);
}

CLUSTER_TEST(who_waits_for_an_index_hears_of_the_stop, set_up)
{
    struct group_node *leader = cluster_settled();
    struct waiting w;

    wait_for(&w, leader, 1000000, 600000);
    replica_stop(leader->replica, on_stopped);
    expect_stopped(500);
    assert_int_equal(w.done, 1);
    assert_int_equal(w.code, Q_CLOSED);
}

CLUSTER_TEST(rolling_restarts_lose_nothing, set_up)
{
    char key[16];

    for (unsigned i = 0; i < 3; i++) {
        struct group_node *node = &cluster.nodes[i];
        cluster_settled();
        snprintf(key, sizeof key, "key%u", i);
        put(node, key);
        stopped = 0;
        replica_stop(node->replica, on_stopped);
        CLUSTER_UNTIL(stopped == 1);
        group_kill(node);
        group_boot(node);
    }
    cluster_settled();
    for (unsigned i = 0; i < 3; i++) {
        snprintf(key, sizeof key, "key%u", i);
        expect_shown(ask_get(&client.a, &cluster.nodes[i], key), "v1 x");
    }
}
