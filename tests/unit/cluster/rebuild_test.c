/* A node gets another result from an entry, or must not lead, and the cluster goes on without an operator. */
#include "cluster/replica/replica_impl.h"
#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/cluster.h"
#include "tests/unit/storage/behind.h"

static int set_up(void **state)
{
    cluster_new(33);
    return 0;
}

static uint64_t execute(const char *sql)
{
    expect_done(ask_sql(&client.a, cluster_leader(), COMMAND_SQL_EXECUTE, sql));
    return client.a.index;
}

static struct group_node *start_and_pick_follower(void)
{
    group_init(&cluster, cluster.sim, 3);
    cluster_settled();
    execute("CREATE TABLE t (x); INSERT INTO t VALUES ('same')");
    cluster_settled();
    return cluster_follower(0);
}

/* As if its SQLite had computed another value. */
static void restart_with_other_content(struct group_node *node)
{
    group_kill(node);
    sim_node_boot(node->machine);
    assert_int_equal(behind_run(sim_node_vfs(node->machine), "/node/db.sqlite",
                                "UPDATE t SET x = 'other' WHERE rowid = 1"),
                     1);
    sim_node_kill(node->machine);
    group_boot(node);
    cluster_settled();
}

CLUSTER_TEST(a_node_is_rebuilt_from_a_snapshot_that_has_the_entry_with_the_other_result, set_up)
{
    struct group_node *node = start_and_pick_follower();
    uint64_t index = 0;
    const char *line;

    for (unsigned round = 1; round <= 2; round++) { /* the first one leaves a snapshot behind */
        restart_with_other_content(node);
        index = execute("INSERT INTO t SELECT x FROM t LIMIT 1");
        execute("CREATE TABLE IF NOT EXISTS later (x)"); /* its header has the leader's digest */
        CLUSTER_UNTIL(status_of(node).installs == 1);
        cluster_settled();
    }

    cluster_said(node, "rebuilt", &line);
    assert_true(strtoull(strstr(line, "index=") + strlen("index="), NULL, 10) >= index);
}

/* The node's own fitness would lift the restriction. */
static bool leads_though_restricted(struct group_node *node)
{
    consensus_set_claim(node->replica->context.consensus, CONSENSUS_FOLLOWS_ONLY);
    return cluster_said(node, "role state=leader", NULL) > 0;
}

CLUSTER_TEST(a_node_that_may_not_lead_accepts_a_transfer, set_up)
{
    struct group_node *node = start_and_pick_follower();

    cluster_forget_said();
    assert_false(leads_though_restricted(node));

    assert_int_equal(consensus_transfer(cluster_leader()->replica->context.consensus, node->id, NULL), 0);

    CLUSTER_UNTIL(leads_though_restricted(node));
}
