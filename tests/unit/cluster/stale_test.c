/* Disks that were put back to an older state, and directories that lost who they are: what they refuse. */
#include "cluster/replica/replica_impl.h"
#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/cluster.h"

enum { SAVED_MS = 6000 }; /* by then all have saved what they remember */

static struct sim_disk_copy *old_disk, *newest_disk;

static int set_up(void **state)
{
    cluster_new(21);
    group_init(&cluster, cluster.sim, 3);
    return 0;
}

static int tear_down(void **state)
{
    sim_disk_copy_free(old_disk);
    sim_disk_copy_free(newest_disk);
    old_disk = newest_disk = NULL;
    return cluster_tear_down(state);
}

static void put(unsigned times)
{
    for (unsigned i = 0; i < times; i++) {
        CLUSTER_UNTIL(cluster_leader() != NULL);
        expect_done(ask_put(&client.a, cluster_leader(), "key", "value"));
    }
}

static void restore(struct group_node *node, const struct sim_disk_copy *copy)
{
    sim_disk_restore(node->machine, copy);
    group_boot(node);
}

/* It stops by itself; the others go on without it. */
static void expect_stops(struct group_node *node)
{
    CLUSTER_UNTIL(node->broken);
    assert_true(node->replica->context.dead);
    put(1);
}

static void expect_boot_refused(struct group_node *node, const char *text)
{
    cluster.failure[0] = '\0';
    group_boot(node);
    assert_says(cluster.failure, text);
    assert_null(node->replica);
    cluster_run_ms(100);
    sim_node_kill(node->machine);
}

/* A follower, off, and the copy of its disk lacks five writes. */
static struct group_node *copy_disk_then_write(void)
{
    put(1);
    cluster_settled();
    struct group_node *node = cluster_follower(0);
    old_disk = sim_disk_copy(node->machine);
    put(4);
    cluster_settled();
    put(1); /* its header tells the other follower that all have the writes before it */
    cluster_settled();
    group_kill(node);
    return node;
}

/* The copy has the number of a boot that led another life. */
TEST_CASE_WITH(a_disk_from_before_the_last_start_is_found_by_its_boot, set_up, tear_down)
{
    put(1);
    cluster_settled();
    struct group_node *node = cluster_follower(0);
    group_kill(node);
    old_disk = sim_disk_copy(node->machine);
    group_boot(node);
    cluster_settled();
    group_kill(node);

    restore(node, old_disk);

    expect_stops(node);
}

/* Taken while it ran: the restored disk starts with a number that nobody has seen. */
TEST_CASE_WITH(a_disk_that_lacks_acknowledged_entries_is_found_by_its_log, set_up, tear_down)
{
    struct group_node *node = copy_disk_then_write();

    restore(node, old_disk);

    expect_stops(node);
}

TEST_CASE_WITH(a_disk_that_forgot_a_term_is_found_by_it, set_up, tear_down)
{
    struct error e;

    put(1);
    cluster_settled();
    struct group_node *node = cluster_follower(0);
    old_disk = sim_disk_copy(node->machine);
    struct group_node *leader = cluster_leader();
    uint64_t term = status_of(leader).term;
    assert_int_equal(consensus_transfer(leader->replica->context.consensus, cluster_follower(1)->id, &e), 0);
    CLUSTER_UNTIL(cluster_leader() != NULL && status_of(cluster_leader()).term > term);
    cluster_settled();
    group_kill(node);

    restore(node, old_disk);

    expect_stops(node);
}

/* The leader that had its acknowledgements is gone: the other follower knows from the headers of batches. */
TEST_CASE_WITH(a_follower_remembers_too, set_up, tear_down)
{
    struct group_node *node = copy_disk_then_write();
    group_kill(cluster_leader());

    restore(node, old_disk);

    CLUSTER_UNTIL(node->broken);
}

TEST_CASE_WITH(what_is_remembered_outlasts_a_restart_of_all, set_up, tear_down)
{
    put(1);
    cluster_settled();
    struct group_node *node = cluster_follower(0);
    old_disk = sim_disk_copy(node->machine);
    put(5);
    cluster_run_ms(SAVED_MS);
    cluster_kill();

    for (unsigned i = 0; i < 3; i++) {
        if (&cluster.nodes[i] != node) {
            group_boot(&cluster.nodes[i]);
        }
    }
    restore(node, old_disk);

    expect_stops(node);
}

TEST_CASE_WITH(an_old_copy_is_refused_at_each_later_start, set_up, tear_down)
{
    struct group_node *node = copy_disk_then_write();
    newest_disk = sim_disk_copy(node->machine);
    restore(node, old_disk);
    expect_stops(node);

    group_kill(node);
    expect_boot_refused(node, "was found to be an old copy of its node's disk");
    /* Nobody replaces it. */
    expect_boot_refused(node, "If that node runs elsewhere, leave that one alone");

    restore(node, newest_disk);
    put(1);
    cluster_settled();
    assert_true(status_of(node).ready);
}

/* Crashes lose nothing that anybody remembers. */
TEST_CASE_WITH(nodes_that_crash_are_recognised, set_up, tear_down)
{
    for (unsigned i = 0; i < 30; i++) {
        put(2);
        cluster_run_ms(i * 37 % 500);
        struct group_node *node = &cluster.nodes[i % 3];
        group_crash(node);
        if (i % 10 == 9) {
            group_crash(&cluster.nodes[(i + 1) % 3]);
            group_crash(&cluster.nodes[(i + 2) % 3]);
            group_boot(&cluster.nodes[(i + 1) % 3]);
            group_boot(&cluster.nodes[(i + 2) % 3]);
        }
        group_boot(node);
    }
    cluster_settled();
    assert_int_equal(cluster.fatals, 0);
}

static void remove_meta(struct group_node *node)
{
    struct env *env = sim_node_boot(node->machine);
    struct error e;

    assert_int_equal(env_unlink(env, "/node/meta", &e), 0);
    assert_int_equal(env_sync_dir(env, "/node", &e), 0);
    sim_node_kill(node->machine);
}

TEST_CASE_WITH(a_directory_that_lost_its_meta_is_no_new_node, set_up, tear_down)
{
    struct group_node *node = &cluster.nodes[1];

    put(1);
    group_kill(node);
    remove_meta(node);

    expect_boot_refused(node, "/node/meta is missing, but /node/");             /* the log or the database */
    expect_boot_refused(node, "it must not vote any more: keep its directory"); /* again */
}

TEST_CASE_WITH(one_damaged_slot_is_healed_and_two_are_refused, set_up, tear_down)
{
    struct group_node *node = &cluster.nodes[1];
    struct error e;

    put(1);
    for (unsigned slot = 0; slot < 2; slot++) {
        group_kill(node);
        assert_int_equal(
            sim_disk_flip(sim_node_disk(node->machine), "/node/meta", slot * META_SLOT_BYTES + 60, 3, &e), 0);
        group_boot(node);
        cluster_settled();
    }
    group_kill(node);
    for (unsigned slot = 0; slot < 2; slot++) {
        assert_int_equal(
            sim_disk_flip(sim_node_disk(node->machine), "/node/meta", slot * META_SLOT_BYTES + 60, 3, &e), 0);
    }

    expect_boot_refused(node, "/node/meta: both slots are damaged");
}

/* ---- directories that are known to be copies ---- */

static void boot_copy(struct group_node *node)
{
    node->is_copy = true;
    group_boot(node);
}

/* Only the leader and the node of OLD_DISK have the last write. All are off, and remember nothing of it. */
static void write_without(struct group_node *absent, struct group_node *copied)
{
    group_kill(absent);
    old_disk = sim_disk_copy(copied->machine);
    expect_shown(ask_put(&client.a, cluster_leader(), "last", "write"), "put 1");
    group_kill(cluster_leader());
    group_kill(copied);
    sim_disk_restore(copied->machine, old_disk);
}

TEST_CASE_WITH(an_old_copy_elects_no_leader_that_lacks_an_acknowledged_write, set_up, tear_down)
{
    put(1);
    struct group_node *leader = cluster_settled(), *absent = cluster_follower(0),
                      *copied = cluster_follower(1);
    write_without(absent, copied);

    group_boot(absent);
    boot_copy(copied);
    cluster_run_ms(10000);
    expect_failed(ask_get(&client.a, copied, "last"), Q_NO_LEADER, "is a copy");
    assert_null(cluster_leader());

    /* The only node with the write connects to the copy, and then stalls. */
    sim_net_cut(sim_network(cluster.sim), leader->machine, absent->machine, true);
    group_boot(leader);
    CLUSTER_UNTIL(consensus_parts(copied->replica->context.consensus)->driver != NULL);
    sim_node_pause(leader->machine);
    cluster_run_ms(10000);
    assert_null(cluster_leader());

    sim_node_resume(leader->machine);
    cluster_cut(leader, false);
    expect_shown(ask_get(&client.a, cluster_settled(), "last"), "v1 write");
    CLUSTER_UNTIL(!copied->is_copy);
}

TEST_CASE_WITH(an_old_copy_acknowledges_nothing_to_a_leader_that_it_has_deposed, set_up, tear_down)
{
    put(1);
    struct group_node *deposed = cluster_settled(), *copied = cluster_follower(0),
                      *other = cluster_follower(1);
    old_disk = sim_disk_copy(copied->machine);
    sim_node_pause(deposed->machine);
    CLUSTER_UNTIL(cluster_leader() != NULL);
    expect_shown(ask_put(&client.a, cluster_leader(), "last", "write"), "put 1");
    group_kill(other);
    group_kill(copied);

    sim_disk_restore(copied->machine, old_disk);
    boot_copy(copied);
    sim_node_resume(deposed->machine);
    cluster_run_ms(5000);

    assert_null(consensus_parts(copied->replica->context.consensus)->driver);
    assert_null(cluster_leader());
}

/* One log is shorter than the others. */
TEST_CASE(all_nodes_move_at_once_and_keep_their_writes)
{
    for (unsigned nodes = 2; nodes <= 5; nodes++) {
        cluster_new(60 + nodes);
        group_init(&cluster, cluster.sim, nodes);
        put(1);
        cluster_settled();
        cluster_cut(cluster_follower(0), nodes > 2);
        put(3);
        cluster_kill();

        for (unsigned i = 0; i < nodes; i++) {
            cluster_cut(&cluster.nodes[i], false);
            boot_copy(&cluster.nodes[i]);
        }

        expect_shown(ask_get(&client.a, cluster_settled(), "key"), "v4 value");
        for (unsigned i = 0; i < nodes; i++) {
            CLUSTER_UNTIL(!cluster.nodes[i].is_copy);
        }
        cluster_tear_down(state);
    }
}

TEST_CASE_WITH(a_node_moves_while_another_of_five_is_down, NULL, tear_down)
{
    cluster_new(70);
    group_init(&cluster, cluster.sim, 5);
    put(1);
    cluster_settled();
    struct group_node *moved = cluster_follower(0), *down = cluster_follower(1);
    group_kill(moved);
    group_kill(down);
    put(2);

    boot_copy(moved);

    CLUSTER_UNTIL(!moved->is_copy);
    group_kill(cluster_leader());
    put(1);
}

TEST_CASE_WITH(a_copy_of_the_only_voter_leads_at_once, NULL, tear_down)
{
    cluster_new(71);
    group_init(&cluster, cluster.sim, 1);
    put(1);
    cluster_kill();

    boot_copy(&cluster.nodes[0]);

    put(1);
    CLUSTER_UNTIL(!cluster.nodes[0].is_copy);
}
