/* Members with different versions of SQLite: which node leads, and when a write is acknowledged. */
#include "cluster/replica/replica_impl.h"
#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/newcomers.h"
#include "tests/unit/storage/behind.h"

enum { OLD, NEW, NEWEST };

static unsigned version[GROUP_MAX + 1]; /* by id */

static void tune(struct group_node *node, struct replica_config *config)
{
    config->sqlite_later = version[node->id];
}

static struct group_node *node(unsigned id)
{
    return &cluster.nodes[id - 1];
}

static int set_up(void **state)
{
    memset(version, 0, sizeof version);
    cluster_new(33);
    cluster.tune = tune;
    return 0;
}

static void execute(const char *sql)
{
    expect_done(ask_sql(&client.a, cluster_settled(), COMMAND_SQL_EXECUTE, sql));
}

static void start(unsigned count)
{
    group_init(&cluster, cluster.sim, count);
    execute("CREATE TABLE t (x); INSERT INTO t VALUES ('same')");
    cluster_settled();
}

/* The node that takes writes, once there is one. */
static unsigned leader(void)
{
    CLUSTER_UNTIL(cluster_leader() != NULL && cluster_leader()->replica->context.raft->leads);
    return (unsigned)cluster_leader()->id;
}

static void upgrade(unsigned id, unsigned to)
{
    if (node(id)->replica != NULL) {
        group_kill(node(id));
    }
    version[id] = to;
    group_boot(node(id));
    cluster_run_ms(2000);
    cluster_settled();
}

static void lead(unsigned id)
{
    if (leader() != id) {
        assert_int_equal(cluster_transfer(node(id), id).code, Q_OK);
    }
    CLUSTER_UNTIL(cluster_leader() == node(id));
    cluster_settled();
}

/* As if its SQLite had computed another value. */
static void upgrade_with_other_content(unsigned id)
{
    group_kill(node(id));
    sim_node_boot(node(id)->machine);
    assert_int_equal(behind_run(sim_node_vfs(node(id)->machine), "/node/db.sqlite",
                                "UPDATE t SET x = 'other' WHERE rowid = 1"),
                     1);
    sim_node_kill(node(id)->machine);
    upgrade(id, NEW);
}

CLUSTER_TEST(a_node_with_the_version_of_a_minority_is_never_elected, set_up)
{
    start(3);
    upgrade(3, NEW);
    cluster_forget_said();

    assert_int_equal(cluster_transfer(node(1), 3).code, Q_CONFLICT);
    for (unsigned round = 0; round < 10; round++) {
        unsigned gone = leader();

        cluster_settled();
        group_kill(node(gone));
        assert_int_equal(leader(), 3 - gone);
        group_boot(node(gone));
    }
    assert_int_equal(cluster_said(node(3), "role state=candidate", NULL), 0);
}

CLUSTER_TEST(leadership_moves_when_most_voters_have_the_new_version, set_up)
{
    start(3);
    lead(1);
    upgrade(3, NEW);
    assert_int_equal(leader(), 1);
    assert_says(status_of(node(2)).sqlite_differs, "node 3");

    upgrade(2, NEW);
    assert_int_not_equal(leader(), 1);
    execute("INSERT INTO t VALUES (1)");

    upgrade(1, NEW);
    assert_string_equal(status_of(node(2)).sqlite_differs, "");
    lead(1);
}

CLUSTER_TEST(at_a_tie_the_older_version_leads, set_up)
{
    start(3);
    lead(3);
    upgrade(1, NEWEST);
    upgrade(3, NEW);

    assert_int_equal(leader(), 2);
}

CLUSTER_TEST(an_absent_voter_counts_with_its_last_version_also_after_a_restart_of_all, set_up)
{
    start(3);
    upgrade(3, NEW);
    upgrade(2, NEW);

    for (unsigned i = 0; i < 8; i++) { /* node 3 may also win by chance */
        cluster_kill();
        group_boot(node(1));
        group_boot(node(3));

        assert_int_equal(leader(), 3);
        cluster_settled();
    }
    assert_int_equal(cluster_transfer(node(1), 1).code, Q_CONFLICT);
}

/* Else node 1 would leave it to node 3, and node 3 to node 1. */
CLUSTER_TEST(a_node_learns_from_another_that_an_absent_voter_was_upgraded, set_up)
{
    start(3);
    upgrade(3, NEW);
    group_kill(node(3));
    upgrade(2, NEW);
    group_kill(node(2));

    group_boot(node(3));

    assert_int_equal(leader(), 3);
}

CLUSTER_TEST(a_node_that_may_not_lead_passes_on_entries_that_only_it_has, set_up)
{
    start(3);
    lead(1);
    upgrade(3, NEW);
    group_kill(node(2));
    execute("INSERT INTO t VALUES ('only on 1 and 3')");

    group_kill(node(1));
    group_boot(node(2));

    assert_int_equal(leader(), 2);
    cluster_settled();
    expect_shown(ask_sql(&client.a, node(2), COMMAND_SQL_QUERY, "SELECT count(*) FROM t"), "rows 2");
}

/* The leader may have chosen it before it learned of its SQLite. */
CLUSTER_TEST(a_node_that_may_not_lead_accepts_a_transfer_and_passes_it_on, set_up)
{
    start(3);
    lead(1);
    upgrade(2, NEW);
    cluster_forget_said();

    assert_int_equal(consensus_transfer(node(1)->replica->context.consensus, 2, NULL), 0);

    CLUSTER_UNTIL(cluster_said(node(2), "role state=leader", NULL) == 1);
    CLUSTER_UNTIL(cluster_leader() == node(1) || cluster_leader() == node(3));
}

CLUSTER_TEST(a_write_is_acknowledged_when_a_majority_has_applied_it, set_up)
{
    start(3);
    lead(1);
    upgrade(3, NEW);
    uint64_t began_us = sim_now_us(cluster.sim);

    for (unsigned i = 0; i < 20; i++) {
        expect_done(ask_put(&client.a, node(1), "key", "value"));
        assert_true(status_of(node(2)).applied >= client.a.index ||
                    status_of(node(3)).applied >= client.a.index);
    }
    assert_true(sim_now_us(cluster.sim) - began_us < 20 * GROUP_HEARTBEAT_MS * 1000 / 3); /* virtual time */
}

CLUSTER_TEST(a_write_with_another_result_on_the_only_other_node_has_an_unknown_outcome, set_up)
{
    start(3);
    lead(1);
    upgrade_with_other_content(3);
    group_kill(node(2));

    expect_failed(ask_sql(&client.a, node(1), COMMAND_SQL_EXECUTE, "INSERT INTO t SELECT x FROM t"),
                  Q_UNKNOWN, "SQLite");
}

CLUSTER_TEST(a_node_with_another_result_is_rebuilt_without_a_further_write, set_up)
{
    start(3);
    lead(1);
    upgrade_with_other_content(3);

    expect_done(ask_sql(&client.a, node(1), COMMAND_SQL_EXECUTE, "INSERT INTO t SELECT x FROM t"));

    CLUSTER_UNTIL(status_of(node(3)).installs == 1);
    cluster_settled();
    expect_shown(ask_sql(&client.a, node(3), COMMAND_SQL_QUERY, "SELECT count(*) FROM t WHERE x = 'same'"),
                 "rows 2");
}

CLUSTER_TEST(a_node_that_was_away_and_gets_another_result_is_rebuilt_without_a_further_write, set_up)
{
    start(3);
    lead(1);
    upgrade_with_other_content(3);
    group_kill(node(3));
    expect_done(ask_sql(&client.a, node(1), COMMAND_SQL_EXECUTE, "INSERT INTO t SELECT x FROM t"));

    group_boot(node(3));
    uint64_t began_us = sim_now_us(cluster.sim);

    CLUSTER_UNTIL(status_of(node(3)).installs == 1);
    /* The leader has asked: an idle follower compares by itself only after this virtual time. */
    assert_in_range(sim_now_us(cluster.sim) - began_us, 0, DIVERGENCE_IDLE_MS * 1000);
}

/* With a snapshot from before the entry, the node would get the other result again, and so on for ever. */
CLUSTER_TEST(a_node_is_rebuilt_from_a_snapshot_that_has_the_entry_with_the_other_result, set_up)
{
    const char *line;
    char index[40];

    start(3);
    lead(1);
    for (unsigned round = 1; round <= 2; round++) { /* the first one leaves a snapshot behind */
        upgrade_with_other_content(3);
        expect_done(
            ask_sql(&client.a, node(1), COMMAND_SQL_EXECUTE, "INSERT INTO t SELECT x FROM t LIMIT 1"));
        CLUSTER_UNTIL(status_of(node(3)).installs == 1);
    }

    cluster_said(node(3), "rebuilt", &line);
    snprintf(index, sizeof index, "index=%u ", (unsigned)client.a.index);
    assert_says(line, index);
}

CLUSTER_TEST(a_new_cluster_begins_only_when_its_versions_are_equal, set_up)
{
    version[3] = NEW;
    group_init(&cluster, cluster.sim, 3);

    cluster_run_ms(20000);
    assert_null(cluster_leader());
    for (unsigned id = 1; id <= 3; id++) {
        assert_says(status_of(node(id)).waits, "SQLite");
    }

    upgrade(3, OLD);
    execute("CREATE TABLE t (x)");
    assert_string_equal(status_of(node(1)).sqlite_differs, "");
}
