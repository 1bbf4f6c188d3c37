/* The read lease in a whole cluster: when a leader may use it, and how long its successor waits. */
#include "cluster/context/lease_setting.h"
#include "cluster/replica/replica_impl.h"
#include "cluster/replica/replica_reads.h"
#include "tests/unit/cluster/streamer.h"

enum { LEASE_MS = 150 };

/* Of the next start of each node. */
static uint16_t lease_option_ms[GROUP_MAX];

static struct group_node *leader, *follower, *other;

static void tune(struct group_node *node, struct replica_config *config)
{
    config->read_lease_ms = lease_option_ms[group_number(node)];
}

static void find_roles(void)
{
    leader = cluster_settled();
    follower = cluster_follower(0);
    other = cluster_follower(1);
}

/* Starts three nodes, and reads once, so that the leader renews its lease. */
static void start(uint16_t lease_ms)
{
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        lease_option_ms[i] = lease_ms;
    }
    cluster_new(11);
    cluster.tune = tune;
    group_init(&cluster, cluster.sim, 3);
    expect_done(ask_put(&client.a, cluster_settled(), "key", "old"));
    cluster_run_ms(500);
    find_roles();
    expect_shown(ask_get(&client.a, leader, "key"), "v1 old");
    cluster_run_ms(500);
}

static int set_up(void **state)
{
    start(LEASE_MS);
    return 0;
}

static struct context *context_of(const struct group_node *node)
{
    return &node->replica->context;
}

static bool holds_lease(const struct group_node *node)
{
    return leader_reads_holds_lease(context_of(node)->reads);
}

static bool leads(const struct group_node *node)
{
    return context_of(node)->raft->role == CONSENSUS_LEADER;
}

static void restart(struct group_node *node)
{
    cluster_stop(node);
    group_boot(node);
}

/* The leader tells FOLLOWER to campaign, and then hears nothing more. Its lease is new at that moment. */
static void transfer_unnoticed(void)
{
    uint64_t round = read_index_next_round(&context_of(leader)->reads->rounds);

    CLUSTER_UNTIL(context_of(leader)->reads->rounds.confirmed >= round);
    assert_int_equal(consensus_transfer(context_of(leader)->consensus, follower->id, NULL), 0);
    sim_net_clog(sim_network(cluster.sim), follower->machine, leader->machine, true);
    sim_net_clog(sim_network(cluster.sim), other->machine, leader->machine, true);
    CLUSTER_UNTIL(context_of(other)->raft->term > context_of(leader)->raft->term);
    assert_true(holds_lease(leader));
}

CLUSTER_TEST(a_leader_with_a_lease_reads_without_the_others_until_the_lease_ends, set_up)
{
    cluster_cut(leader, true);

    expect_shown(ask_get(&client.a, leader, "key"), "v1 old");

    cluster_run_ms(LEASE_MS);
    expect_failed(ask_get(&client.a, leader, "key"), Q_NO_LEADER, NULL);
}

CLUSTER_TEST(a_transaction_reads_by_the_lease_too, set_up)
{
    struct streamer s = {.waits = false};

    cluster_cut(leader, true);

    assert_int_equal(run(&s, leader, "BEGIN|SELECT 7"), 0);
    assert_int_equal(s.value, 7);
}

CLUSTER_TEST(without_the_option_a_leader_asks_for_each_read, NULL)
{
    start(0);
    cluster_cut(leader, true);

    expect_failed(ask_get(&client.a, leader, "key"), Q_NO_LEADER, NULL);
    assert_int_equal(lease_setting_logged_ms(context_of(follower)), 0);
}

CLUSTER_TEST(a_leader_uses_no_lease_that_no_entry_names, NULL)
{
    start(0);
    lease_option_ms[group_number(follower)] = LEASE_MS;
    restart(follower);
    cluster_settled();
    batcher_halt(context_of(follower)->batcher);

    assert_int_equal(cluster_transfer(leader, follower->id).code, Q_OK);
    CLUSTER_UNTIL(leads(follower));
    cluster_run_ms(500);
    expect_shown(ask_get(&client.a, follower, "key"), "v1 old");
    cluster_run_ms(500);

    assert_false(holds_lease(follower));
}

CLUSTER_TEST(a_successor_without_the_option_waits_out_the_lease_also_after_a_restart, set_up)
{
    lease_option_ms[group_number(follower)] = lease_option_ms[group_number(other)] = 0;
    restart(follower);
    cluster_settled();
    restart(other);
    assert_ptr_equal(cluster_settled(), leader);

    transfer_unnoticed();

    CLUSTER_UNTIL(leads(follower));
    assert_false(holds_lease(leader));
    expect_done(ask_put(&client.a, follower, "key", "new"));
    sim_net_heal(sim_network(cluster.sim));
    expect_shown(ask_get(&client.a, leader, "key"), "v2 new");
    assert_int_equal(lease_setting_logged_ms(context_of(follower)), 0);
}

CLUSTER_TEST(a_successor_waits_long_enough_if_its_clock_is_a_tenth_faster, set_up)
{
    sim_node_clock_rate(follower->machine, 1100);

    transfer_unnoticed();

    CLUSTER_UNTIL(leads(follower));
    assert_false(holds_lease(leader));
}

CLUSTER_TEST(a_suspension_of_the_machine_ends_the_lease, set_up)
{
    sim_node_suspend(leader->machine);

    cluster_run_ms(LEASE_MS);

    assert_false(holds_lease(leader));
}

CLUSTER_TEST(a_lease_that_is_logged_and_not_yet_applied_counts_for_a_candidate, NULL)
{
    start(0);
    lease_option_ms[group_number(follower)] = LEASE_MS;
    restart(follower);
    cluster_settled();

    cluster_transfer(leader, follower->id);

    CLUSTER_UNTIL(lease_setting_logged_ms(context_of(other)) == LEASE_MS);
    assert_int_equal(applier_position(context_of(other)->applier)->lease_ms, 0);
}

CLUSTER_TEST(a_node_knows_the_lease_if_only_its_database_has_it, set_up)
{
    cluster_cut(follower, true);

    restart(follower);

    assert_int_equal(applier_position(context_of(follower)->applier)->lease_ms, LEASE_MS);
}

CLUSTER_TEST(a_leader_stops_renewing_when_no_reads_arrive, set_up)
{
    cluster_run_ms(9000);
    assert_true(holds_lease(leader));

    cluster_run_ms(1000);
    assert_false(holds_lease(leader));
}

/* ---- reads on threads of the program ---- */

static bool is_current(const struct group_node *node, enum read_level level)
{
    uint64_t index;

    return replica_is_current(node->replica, level, &index);
}

CLUSTER_TEST(a_thread_checks_the_lease_by_its_own_clock_while_the_loop_stands_still, set_up)
{
    assert_true(is_current(leader, READ_LINEARIZABLE));
    assert_false(is_current(follower, READ_WEAK));
    assert_true(is_current(follower, READ_NONE));

    sim_node_suspend(leader->machine);
    cluster_run_ms(LEASE_MS);

    assert_false(is_current(leader, READ_LINEARIZABLE));
}

CLUSTER_TEST(reads_on_threads_keep_the_lease_renewed, set_up)
{
    for (int second = 0; second < 12; second++) {
        assert_true(is_current(leader, READ_LINEARIZABLE));
        cluster_run_ms(1000);
    }
}

CLUSTER_TEST(without_a_lease_a_thread_needs_a_confirmation_unless_its_read_is_weak, NULL)
{
    start(0);

    assert_false(is_current(leader, READ_LINEARIZABLE));
    assert_true(is_current(leader, READ_WEAK));
    assert_int_equal(cluster_transfer(leader, follower->id).code, Q_OK);
    CLUSTER_UNTIL(!leads(leader));
    assert_false(is_current(leader, READ_WEAK));
}

CLUSTER_TEST(a_thread_needs_a_confirmation_while_a_committed_write_is_not_applied, set_up)
{
    uint64_t before = context_of(leader)->raft->commit;

    ask_put(&client.a, leader, "key", "new");
    CLUSTER_UNTIL(context_of(leader)->raft->commit > before);

    assert_int_equal(store_shared(context_of(leader)->store)->shown, before);
    assert_false(is_current(leader, READ_LINEARIZABLE));
    expect_done(&client.a);
    assert_true(is_current(leader, READ_LINEARIZABLE));
}
