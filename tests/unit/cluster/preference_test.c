/* The option preferred-leader, on a whole cluster. */
#include "cluster/replica/replica_impl.h"

#include "cluster/replica/replica_status.h"
#include "cluster/vacuum/vacuum.h"
#include "tests/unit/cluster/streamer.h"

/* No module sets or clears it, because these nodes have no memory budget. */
#define UNFIT_OTHERWISE UNFIT_NO_MEMORY

enum { PREFERRED_ID = 3, SOON_MS = 10000, LATER_MS = 20000 };

static uint64_t options[GROUP_MAX]; /* of each machine, for its next start */
static struct group_node *const preferred = &cluster.nodes[PREFERRED_ID - 1];

static void tune(struct group_node *node, struct replica_config *config)
{
    config->preferred_leader = options[group_number(node)];
    config->transaction_turn_ms = config->transaction_timeout_ms = 3600000;
}

/* Node 3 is a follower that has just connected. */
static void start_with(uint64_t first, uint64_t second, uint64_t third)
{
    options[0] = first;
    options[1] = second;
    options[2] = third;
    cluster_new(65);
    cluster.tune = tune;
    group_init(&cluster, cluster.sim, 3);
    cluster_settled();
    cluster_stop(preferred);
    cluster_settled();
    group_boot(preferred);
    cluster_settled();
    cluster_forget_said();
}

static int set_up(void **state)
{
    start_with(PREFERRED_ID, PREFERRED_ID, PREFERRED_ID);
    return 0;
}

static bool leads_within_ms(uint64_t ms)
{
    uint64_t end_us = sim_now_us(cluster.sim) + 1000 * ms;

    while (cluster_leader() != preferred && cluster_step(end_us)) {
    }
    return cluster_leader() == preferred;
}

static int set_up_leading(void **state)
{
    set_up(state);
    assert_true(leads_within_ms(SOON_MS));
    cluster_settled();
    return 0;
}

static void crash_and_restart(void)
{
    cluster_run_ms(500);
    group_kill(preferred);
    cluster_settled();
    group_boot(preferred);
}

static void expect_to_wait_because(const char *word)
{
    assert_false(leads_within_ms(LATER_MS));
    assert_says(status_of(cluster_leader()).preference_obstacle, word);
}

CLUSTER_TEST(the_preferred_node_takes_over_once_and_no_write_fails, set_up)
{
    uint64_t term = status_of(preferred).term, end_us = sim_now_us(cluster.sim) + 5 * (uint64_t)SECOND;

    while (sim_now_us(cluster.sim) < end_us) {
        ask_put(&client.a, &cluster.nodes[0], "a", "x");
        ask_put(&client.b, preferred, "b", "x");
        expect_done(&client.a);
        expect_done(&client.b);
        cluster_run_ms(3);
    }
    cluster_run_ms(30000);

    assert_ptr_equal(cluster_leader(), preferred);
    assert_int_equal(status_of(preferred).term, term + 1);
    assert_null(status_of(preferred).preference_obstacle);
}

CLUSTER_TEST(the_preferred_node_leads_within_ten_seconds_of_each_orderly_restart, set_up_leading)
{
    for (unsigned i = 0; i < 4; i++) {
        cluster_stop(preferred);
        cluster_settled();
        group_boot(preferred);

        assert_true(leads_within_ms(SOON_MS));
        cluster_settled();
    }
}

CLUSTER_TEST(a_node_that_keeps_crashing_does_not_keep_taking_over, set_up_leading)
{
    unsigned takeovers = 0;

    crash_and_restart();
    assert_true(leads_within_ms(SOON_MS));

    for (unsigned i = 0; i < 8; i++) {
        crash_and_restart();
        takeovers += leads_within_ms(30000);
    }

    assert_int_equal(takeovers, 1);
    assert_says(status_of(cluster_leader()).preference_obstacle, "repeatedly");
    assert_true(leads_within_ms(60000));
}

CLUSTER_TEST(earlier_crashes_are_forgotten_once_the_node_has_led_for_long, set_up_leading)
{
    crash_and_restart();
    assert_true(leads_within_ms(SOON_MS));

    cluster_run_ms(PREFERENCE_PROVEN_MS + 1000);
    crash_and_restart();

    assert_true(leads_within_ms(SOON_MS));
}

CLUSTER_TEST(the_operator_can_make_a_node_the_leader_that_waits_after_crashes, set_up_leading)
{
    crash_and_restart();
    assert_true(leads_within_ms(SOON_MS));
    crash_and_restart();
    assert_false(leads_within_ms(SOON_MS));

    assert_int_equal(cluster_transfer(preferred, PREFERRED_ID).code, Q_OK);

    assert_true(leads_within_ms(1000));
}

CLUSTER_TEST(leadership_stays_if_each_node_prefers_itself_or_the_next_one, NULL)
{
    for (uint64_t shift = 0; shift < 2; shift++) {
        start_with(1 + shift, 2 + shift, 1 + (2 + shift) % 3);
        uint64_t term = status_of(preferred).term;

        cluster_run_ms(30000);

        assert_int_equal(status_of(preferred).term, term);
        assert_int_equal(status_of(preferred).members[0].preferred_leader, 1 + shift);
        if (shift == 0) {
            cluster_tear_down(state);
        }
    }
}

CLUSTER_TEST(a_node_without_the_option_is_not_made_the_leader, NULL)
{
    start_with(PREFERRED_ID, PREFERRED_ID, 0);

    expect_to_wait_because("its own option");
}

CLUSTER_TEST(a_frame_that_ends_before_the_preference_is_refused, set_up)
{
    struct fitness *f = &cluster_leader()->replica->fitness;
    const uint8_t frame[25] = {0};
    struct error e;

    assert_int_equal(fitness_received(f, PREFERRED_ID, frame, sizeof frame - 1, &e), Q_CORRUPT);
    assert_int_equal(fitness_received(f, PREFERRED_ID, frame, sizeof frame, &e), 0);
}

CLUSTER_TEST(fitness_goes_before_the_preference, set_up_leading)
{
    fitness_set(&preferred->replica->fitness, UNFIT_OTHERWISE, true);
    CLUSTER_UNTIL(cluster_leader() != NULL && cluster_leader() != preferred);
    expect_to_wait_because("no memory");

    fitness_set(&preferred->replica->fitness, UNFIT_OTHERWISE, false);
    assert_true(leads_within_ms(SOON_MS));
}

CLUSTER_TEST(a_node_that_has_not_caught_up_does_not_take_over, set_up)
{
    sim_node_disk_faults(preferred->machine, &(struct sim_disk_faults){.stuck = true});
    expect_done(ask_put(&client.a, cluster_leader(), "key", "x"));
    expect_to_wait_because("catching up");

    sim_node_disk_faults(preferred->machine, &(struct sim_disk_faults){.stuck = false});
    assert_true(leads_within_ms(SOON_MS));
}

CLUSTER_TEST(a_node_that_reaches_only_the_leader_does_not_take_over, set_up)
{
    struct group_node *third = &cluster.nodes[cluster_leader()->id == 1 ? 1 : 0];

    cluster_stop(preferred);
    sim_net_cut(sim_network(cluster.sim), preferred->machine, third->machine, true);
    sim_net_cut(sim_network(cluster.sim), third->machine, preferred->machine, true);
    group_boot(preferred);

    expect_to_wait_because("fewer members");
}

static void ignore_change(struct replica_change *change, const struct error *failed)
{
}

CLUSTER_TEST(a_preferred_node_that_is_demoted_does_not_take_leadership_back, set_up_leading)
{
    static struct replica_change demote;
    demote = (struct replica_change){
        .verb = REPLICA_DEMOTE, .id = PREFERRED_ID, .timeout_ms = SOON_MS, .done = ignore_change};

    replica_change_member(preferred->replica, &demote);
    CLUSTER_UNTIL(cluster_leader() != NULL && cluster_leader() != preferred);

    expect_to_wait_because("not a voter");
    assert_int_equal(cluster_said(NULL, "transfer_failed", NULL), 0);
}

CLUSTER_TEST(a_transfer_by_the_operator_holds_for_ten_minutes, set_up_leading)
{
    assert_int_equal(cluster_transfer(cluster_follower(0), 1).code, Q_OK);
    CLUSTER_UNTIL(cluster_leader() == &cluster.nodes[0]);

    assert_false(leads_within_ms(PREFERENCE_RESIGNED_MS - SOON_MS));
    assert_says(status_of(cluster_leader()).preference_obstacle, "on request");
    assert_true(leads_within_ms(LATER_MS));
}

static void ignore_vacuum(struct vacuum_wait *wait, const struct error *failed)
{
}

CLUSTER_TEST(the_preferred_node_leads_again_after_a_vacuum, set_up_leading)
{
    static struct vacuum_wait wait = {.done = ignore_vacuum};
    struct error e;

    assert_int_equal(replica_vacuum(preferred->replica, &wait, &e), 0);
    CLUSTER_UNTIL(!replica_vacuum_view(preferred->replica)->running);

    assert_ptr_not_equal(cluster_leader(), preferred);
    assert_true(leads_within_ms(SOON_MS));
}

CLUSTER_TEST(a_transaction_that_stays_open_postpones_the_transfer_and_commits, set_up)
{
    struct group_node *leader = cluster_leader();
    struct streamer s = {0};
    expect_done(ask_sql(&client.a, leader, COMMAND_SQL_EXECUTE, "CREATE TABLE t (x)"));
    assert_int_equal(run(&s, leader, "BEGIN IMMEDIATE; INSERT INTO t VALUES (1)"), 0);

    assert_false(leads_within_ms(SOON_MS));

    assert_int_equal(cluster_said(leader, "transfer_postponed", NULL), 1);
    assert_int_equal(run(&s, leader, "COMMIT"), 0);
    assert_true(leads_within_ms(LATER_MS));
}

static enum long_write_stage in_trial(struct long_write *w)
{
    return LONG_WRITE_TRIAL;
}

CLUSTER_TEST(the_transfer_waits_for_a_long_write, set_up)
{
    static struct long_write write = {.stage = in_trial};

    long_writes_add(&cluster_leader()->replica->long_writes, &write, cursor_of("", 0));
    expect_to_wait_because("long write");

    long_writes_remove(&write);
    assert_true(leads_within_ms(SOON_MS));
}
