/* An upgrade, node by node: by which rules the cluster executes commands. */
#include "cluster/context/command_version.h"

#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/cluster.h"
#include "tests/unit/cluster/silent_member.h"

/* By id: the node starts as one of the first release. */
static bool is_old[GROUP_MAX + 1];
static unsigned held_back[GROUP_MAX + 1]; /* by id: so many rules are not used yet */
static bool is_later[GROUP_MAX + 1];      /* by id: its SQLite is */

static void tune(struct group_node *node, struct replica_config *config)
{
    config->versions_held_back = held_back[node->id];
    config->sqlite_later = is_later[node->id];
    silent_member_tune(node, config, is_old[node->id]);
}

static int set_up(void **state)
{
    memset(is_old, 0, sizeof is_old);
    memset(held_back, 0, sizeof held_back);
    memset(is_later, 0, sizeof is_later);
    silent_member_reset();
    cluster_new(21);
    cluster.tune = tune;
    return 0;
}

static void restart(unsigned id, bool old)
{
    is_old[id] = old;
    group_kill(&cluster.nodes[id - 1]);
    group_boot(&cluster.nodes[id - 1]);
    cluster_settled();
}

/* By which rules the next write is executed, on all nodes that run. */
static unsigned version_of_a_write(void)
{
    struct group_node *leader = cluster_settled();

    expect_shown(ask_put(&client.a, leader, "key", "value"), client.a.shown);
    assert_int_equal(client.a.code, Q_OK);
    cluster_settled();
    unsigned command_version = status_of(leader).command_version;
    for (unsigned i = 0; i < cluster.count; i++) {
        if (cluster.nodes[i].replica != NULL) {
            assert_int_equal(status_of(&cluster.nodes[i]).command_version, command_version);
        }
    }
    return command_version;
}

CLUSTER_TEST(new_rules_wait_for_the_last_member_that_is_upgraded, set_up)
{
    is_old[1] = is_old[2] = is_old[3] = true;
    group_init(&cluster, cluster.sim, 3);

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_0);
    restart(1, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_0);
    restart(2, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_0);
    assert_int_equal(status_of(&cluster.nodes[0]).version_waits_for, 3);
    restart(3, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);
    assert_int_equal(status_of(&cluster.nodes[0]).version_waits_for, 0);
}

/* Three nodes with the pinned SQLite, of which the third holds the rules back. */
static void start_on_the_systems_sqlite(void)
{
    struct error e;

    if (build_pinned() == 0 || build_load(&e) != 0) {
        skip();
    }
    held_back[3] = COMMAND_VERSION_MAX - COMMAND_VERSION_3;
    group_init(&cluster, cluster.sim, 3);
    version_of_a_write();
}

static unsigned count_pinned(void)
{
    unsigned count = 0;

    for (unsigned i = 0; i < cluster.count; i++) {
        count += cluster.nodes[i].replica != NULL && status_of(&cluster.nodes[i]).sqlite == LINKED_SQLITE;
    }
    return count;
}

CLUSTER_TEST(an_idle_cluster_changes_to_the_pinned_sqlite_and_no_node_counts_as_different_meanwhile, set_up)
{
    start_on_the_systems_sqlite();
    assert_int_equal(count_pinned(), 0);
    cluster_forget_said();

    held_back[3] = 0;
    restart(3, false);
    CLUSTER_UNTIL(count_pinned() == 3);

    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(cluster_said(&cluster.nodes[i], "sqlite_changed", NULL), 1);
        assert_int_equal(cluster_said(&cluster.nodes[i], "sqlite_differs", NULL), 0);
    }
}

CLUSTER_TEST(a_new_cluster_writes_with_the_pinned_sqlite_before_its_last_member_has_started, set_up)
{
    group_init(&cluster, cluster.sim, 3);
    group_kill(&cluster.nodes[2]);
    restart(1, false);
    restart(2, false);

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_0);
    group_boot(&cluster.nodes[2]);
    version_of_a_write();

    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(cluster_said(&cluster.nodes[i], "sqlite_changed", NULL), 0);
    }
}

CLUSTER_TEST(a_member_with_another_pinned_sqlite_keeps_all_on_the_systems, set_up)
{
    start_on_the_systems_sqlite();

    held_back[3] = 0;
    is_later[3] = true;
    restart(3, false);

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);
    assert_int_equal(count_pinned(), 0);
}

CLUSTER_TEST(one_member_holds_the_new_rules_back_until_the_operator_agrees, set_up)
{
    held_back[2] = 1;
    group_init(&cluster, cluster.sim, 3);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX - 1);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(status_of(&cluster.nodes[i]).version_waits_for, 2);
    }

    held_back[2] = 0;
    restart(2, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);

    held_back[2] = 1; /* too late */
    restart(2, false);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);
    assert_int_equal(status_of(&cluster.nodes[1]).version_waits_for, 0);
}

CLUSTER_TEST(a_member_that_goes_back_to_the_old_release_before_that_can_still_take_part, set_up)
{
    is_old[3] = true;
    group_init(&cluster, cluster.sim, 3);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_0);

    restart(2, true);
    restart(3, false);
    if (cluster_settled() != &cluster.nodes[0]) { /* only node 1 has known node 2 as a new one */
        assert_int_equal(cluster_transfer(&cluster.nodes[0], 1).code, Q_OK);
        CLUSTER_UNTIL(cluster_leader() == &cluster.nodes[0]);
    }

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_0);
}

CLUSTER_TEST(new_rules_stay_while_a_member_is_away_and_when_all_start_again, set_up)
{
    group_init(&cluster, cluster.sim, 3);
    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);

    cluster_kill();
    group_boot(&cluster.nodes[0]);
    group_boot(&cluster.nodes[1]);

    assert_int_equal(version_of_a_write(), COMMAND_VERSION_MAX);
}
