/* The order in which nodes apply a long entry, and the index that reads get meanwhile. A recount is always a
 * long entry; it takes long here because other work occupies the apply thread. */
#include "cluster/replica/replica_impl.h"
#include "tests/unit/cluster/cluster.h"

enum { BUSY_MS = 4000, WHILE_MS = 500, TICK_MS = 70 /* in which each node ticks */ };

static struct group_node *leader, *follower, *other;

static struct busy {
    struct env_work work;
    struct group_node *node;
} busy[GROUP_MAX];

static void take_time(struct env_work *work)
{
    sim_node_block_until(CONTAINER_OF(work, struct busy, work)->node->machine,
                         sim_now_us(cluster.sim) + BUSY_MS * UINT64_C(1000));
}

static void do_nothing(struct env_work *work)
{
}

static void occupy_apply_thread(struct group_node *node)
{
    struct busy *b = &busy[group_number(node)];

    *b = (struct busy){.work = {.run = take_time, .done = do_nothing, .thread = ENV_APPLY}, .node = node};
    env_run(node->env, &b->work);
}

static struct replica_role role_of(const struct group_node *node)
{
    struct replica_role role;

    replica_role(node->replica, &role);
    return role;
}

static void write_key_and_find_roles(void)
{
    cluster_settled();
    cluster_run_ms(WHILE_MS);
    expect_done(ask_put(&client.a, cluster_settled(), "key", "value"));
    leader = cluster_settled();
    follower = cluster_follower(0);
    other = cluster_follower(1);
}

static int set_up(void **state)
{
    cluster_set_up(state);
    write_key_and_find_roles();
    return 0;
}

/* Client A sends it. Returns its index, once it is in the leader's log. */
static uint64_t write_long_entry(void)
{
    buf_clear(&client.a.command);
    command_put_recount(&client.a.command, &(struct recount_command){.count = 0});
    ask_again(&client.a, leader);
    CLUSTER_UNTIL(batcher_long_index(leader->replica->context.batcher) != 0);
    return role_of(leader).last;
}

static uint64_t index_of_read(struct group_node *node, enum read_level level)
{
    client.b.request.level = level;
    expect_done(ask_get(&client.b, node, "key"));
    return client.b.index;
}

CLUSTER_TEST(reads_go_on_before_a_long_entry_and_followers_apply_it_after_the_leader, set_up)
{
    uint64_t entry = write_long_entry();
    occupy_apply_thread(leader);
    cluster_run_ms(WHILE_MS);

    assert_int_equal(role_of(follower).commit, entry);
    assert_int_equal(index_of_read(follower, READ_NONE), entry - 1);
    assert_int_equal(index_of_read(follower, READ_LINEARIZABLE), entry - 1);
    assert_int_equal(index_of_read(leader, READ_LINEARIZABLE), entry - 1);
    expect_done(&client.a);
    CLUSTER_UNTIL(role_of(follower).applied == entry);
}

CLUSTER_TEST(a_read_gets_a_long_entry_that_the_leader_shows_and_has_not_reported, set_up)
{
    sim_node_disk_faults(leader->machine,
                         &(struct sim_disk_faults){.file = "/node/db.sqlite-wal", .file_us = SIM_DISK_HANGS});
    uint64_t entry = write_long_entry();
    CLUSTER_UNTIL(index_of_read(leader, READ_NONE) == entry);

    assert_int_equal(role_of(leader).applied, entry - 1);
    assert_int_equal(index_of_read(follower, READ_LINEARIZABLE), entry);
}

CLUSTER_TEST(a_candidate_holds_a_long_entry_back_while_the_old_leader_may_serve_reads, set_up)
{
    uint64_t term = role_of(leader).term;
    struct error e;

    uint64_t entry = write_long_entry();
    occupy_apply_thread(leader);
    CLUSTER_UNTIL(applier_held_index(follower->replica->context.applier) == entry);
    sim_net_clog(sim_network(cluster.sim), follower->machine, other->machine, true);
    assert_int_equal(consensus_transfer(leader->replica->context.consensus, follower->id, &e), 0);
    CLUSTER_UNTIL(role_of(follower).term > term);
    cluster_cut(follower, true);
    cluster_run_ms(WHILE_MS);

    assert_int_equal(index_of_read(follower, READ_NONE), entry - 1);
}

/* FOLLOWER campaigns in a transfer. Only OTHER hears that, and the leader hears neither of them any more. */
static void expect_no_read_to_go_back_after_a_vote(void)
{
    struct sim_net *net = sim_network(cluster.sim);
    uint64_t term = role_of(leader).term;

    uint64_t entry = write_long_entry();
    occupy_apply_thread(leader);
    CLUSTER_UNTIL(applier_held_index(other->replica->context.applier) == entry);
    expect_shown(ask_get(&client.b, leader, "key"), "v1 value"); /* begins the renewals of a lease */
    cluster_run_ms(WHILE_MS);
    for (unsigned i = 0; i < cluster.count; i++) {
        sim_net_clog(net, follower->machine, cluster.nodes[i].machine, &cluster.nodes[i] != other);
    }
    sim_net_clog(net, other->machine, leader->machine, true);
    sim_net_clog(net, other->machine, follower->machine, true);
    assert_int_equal(consensus_transfer(leader->replica->context.consensus, follower->id, NULL), 0);
    CLUSTER_UNTIL(role_of(other).term > term);
    cluster_run_ms(TICK_MS);

    uint64_t shown = index_of_read(other, READ_NONE);
    assert_int_equal(index_of_read(leader, READ_LINEARIZABLE), entry - 1);
    assert_int_equal(shown, entry - 1);
}

static void allow_lease(struct group_node *node, struct replica_config *config)
{
    config->read_lease_ms = (uint16_t)(config->election_ms / 2);
}

CLUSTER_TEST(a_voter_holds_a_long_entry_back_while_the_old_leader_has_a_lease, NULL)
{
    cluster_new(11);
    cluster.tune = allow_lease;
    group_init(&cluster, cluster.sim, 3);
    write_key_and_find_roles();

    expect_no_read_to_go_back_after_a_vote();
}

CLUSTER_TEST(a_voter_holds_a_long_entry_back_while_the_old_leader_has_three_of_five_voters, NULL)
{
    cluster_new(11);
    group_init(&cluster, cluster.sim, 5);
    write_key_and_find_roles();

    expect_no_read_to_go_back_after_a_vote();
}

CLUSTER_TEST(a_read_waits_for_a_long_entry_that_the_leader_has_inherited, set_up)
{
    occupy_apply_thread(follower);
    occupy_apply_thread(other);
    uint64_t entry = write_long_entry();
    expect_done(&client.a);
    group_kill(leader);
    CLUSTER_UNTIL(cluster_leader() != NULL);

    assert_true(role_of(cluster_leader()).applied < entry);
    assert_true(index_of_read(cluster_leader(), READ_LINEARIZABLE) >= entry);
}

CLUSTER_TEST(the_entry_before_a_long_one_is_reported_before_that_is_applied, set_up)
{
    uint64_t before = role_of(leader).last + 1;

    applier_limit(follower->replica->context.applier, before - 1); /* until both are committed */
    expect_done(ask_put(&client.c, leader, "key", "other"));
    uint64_t entry = write_long_entry();
    expect_done(&client.a);
    CLUSTER_UNTIL(follower->replica->context.raft->applicable == entry);
    long_entries_release(&follower->replica->long_entries, entry);
    applier_limit(follower->replica->context.applier, UINT64_MAX);
    applier_poll(follower->replica->context.applier);
    CLUSTER_UNTIL(role_of(follower).applied >= before);

    assert_int_equal(role_of(follower).applied, before);
}

static void allow_long_lists(struct group_node *node, struct replica_config *config)
{
    config->segment_bytes = 4 * 1024 * 1024;
    config->result_max = 1024 * 1024;
}

static int set_up_for_lists(void **state)
{
    cluster_new(11);
    cluster.tune = allow_long_lists;
    group_init(&cluster, cluster.sim, 3);
    cluster_settled();
    cluster_run_ms(WHILE_MS);
    leader = cluster_settled();
    return 0;
}

CLUSTER_TEST(a_long_list_of_inserts_is_a_long_entry_although_it_has_no_trial, set_up_for_lists)
{
    enum { STATEMENTS = 10000 };
    static const char sql[] = "INSERT INTO t VALUES(1)";
    expect_done(ask_sql(&client.a, leader, COMMAND_SQL_EXECUTE, "CREATE TABLE t (a)"));

    buf_clear(&client.a.command);
    command_put_sql(&client.a.command, COMMAND_SQL_EXECUTE, COMMAND_TRANSACTION, STATEMENTS);
    for (unsigned i = 0; i < STATEMENTS; i++) {
        command_put_statement(&client.a.command, sql, sizeof sql - 1, 0);
    }
    ask_again(&client.a, leader);

    CLUSTER_UNTIL(batcher_long_index(leader->replica->context.batcher) != 0);
    expect_done(&client.a);
}
