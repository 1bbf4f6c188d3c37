/* A disk that fails: the node stops at once, says what failed where, touches the disk no more; and what was
 * acknowledged is there after a restart. */
#include "cluster/replica/replica_impl.h"

#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/cluster.h"

struct scene {
    unsigned acknowledged;
    struct error fatal; /* of the node that failed last */
    char key[16];
};

static struct scene scene;

static void on_fatal(void *ctx, const struct error *why)
{
    struct group_node *node = ctx;
    assert_false(node->broken); /* called once */
    node->broken = true;
    scene.fatal = *why;
}

static void tune(struct group_node *node, struct replica_config *config)
{
    config->segment_bytes = 64 * 1024;
    config->ballast_bytes = 256 * 1024;
    config->fatal = on_fatal;
}

static int set_up(void **state)
{
    memset(&scene, 0, sizeof scene);
    cluster_new(16);
    cluster.tune = tune;
    return 0;
}

static int tear_down(void **state)
{
    assert_string_equal(cluster.failure, "");
    return cluster_tear_down(state);
}

static void write_some(struct group_node *node, unsigned n)
{
    static char value[4 * 1024];

    memset(value, 'v', sizeof value - 1);
    for (unsigned i = 0; i < n && !node->broken; i++) {
        snprintf(scene.key, sizeof scene.key, "key%u", scene.acknowledged);
        ask_put(&client.a, node, scene.key, value);
        CLUSTER_UNTIL(client.a.done == 1 || node->broken);
        scene.acknowledged += client.a.done == 1 && client.a.code == Q_OK;
    }
}

static void expect_all_acknowledged(struct group_node *node)
{
    assert_true(scene.acknowledged > 0);
    for (unsigned i = 0; i < scene.acknowledged; i++) {
        snprintf(scene.key, sizeof scene.key, "key%u", i);
        ask_get(&client.a, node, scene.key);
        CLUSTER_UNTIL(client.a.done == 1);
        if (client.a.code != Q_OK || strstr(client.a.shown, " vvvv") == NULL) {
            fail_msg("%s of %u: %s%s", scene.key, scene.acknowledged, client.a.shown, client.a.text);
        }
    }
}

static uint64_t operations(struct group_node *node)
{
    struct sim_disk_counters c = sim_disk_counters(sim_node_disk(node->machine));
    return c.reads + c.writes + c.syncs + c.dir_syncs;
}

/* Lets the faults strike NODE while it writes, and all goes on but for it. */
static void check_failure(struct group_node *node, struct sim_disk_faults faults, const char *operation)
{
    sim_node_disk_faults(node->machine, &faults);
    write_some(node, 100);
    assert_true(node->broken);
    assert_int_equal(scene.fatal.code, Q_IO);
    assert_says(scene.fatal.text, operation);
    assert_says(scene.fatal.text, "/node/");
    assert_says(scene.fatal.text, "Input/output error");

    /* What was under way may end; then nothing more. The log does not hear that another file has failed, and
     * tries to save its mark 50 ms later. A real node has cut off its disk by then (env_disk_cut()). */
    cluster_run_ms(strstr(scene.fatal.text, "/node/log") == NULL ? 51 : 1);
    uint64_t before = operations(node);
    struct group_node *leader = cluster_settled();
    assert_ptr_not_equal(leader, node);
    expect_shown(ask_put(&client.b, leader, "other", "x"), "put 1");
    cluster_run_ms(5000);
    assert_int_equal(operations(node), before);

    sim_node_disk_faults(node->machine, &(struct sim_disk_faults){.read_eio = 0});
    client.a.asking = false; /* the killed node does not answer its request */
    group_kill(node);
    group_boot(node);
    cluster_settled();
    expect_all_acknowledged(node);
}

TEST_CASE_WITH(a_leader_whose_writes_fail_stops_at_once, set_up, tear_down)
{
    group_init(&cluster, cluster.sim, 3);
    write_some(cluster_settled(), 20);

    check_failure(cluster_leader(), (struct sim_disk_faults){.write_eio = 1000000}, "write");
}

TEST_CASE_WITH(a_follower_whose_writes_fail_stops_at_once, set_up, tear_down)
{
    group_init(&cluster, cluster.sim, 3);
    write_some(cluster_settled(), 20);

    check_failure(cluster_follower(0), (struct sim_disk_faults){.write_eio = 1000000}, "write");
}

TEST_CASE_WITH(a_node_whose_syncs_fail_stops_at_once, set_up, tear_down)
{
    group_init(&cluster, cluster.sim, 3);
    write_some(cluster_settled(), 20);

    check_failure(cluster_leader(), (struct sim_disk_faults){.sync_eio = 1000000}, "sync");
}

TEST_CASE_WITH(a_full_disk_that_also_fails_stops_the_node, set_up, tear_down)
{
    group_init(&cluster, cluster.sim, 3);
    write_some(cluster_settled(), 20);

    check_failure(cluster_follower(1), (struct sim_disk_faults){.write_eio = 1000000, .capacity = 1},
                  "write");
}

/* Nobody learns of a failed node that a write which the others may have was not done. */
TEST_CASE_WITH(what_is_under_way_when_the_disk_fails_has_an_unknown_outcome, set_up, tear_down)
{
    group_init(&cluster, cluster.sim, 3);
    struct group_node *leader = cluster_settled();
    uint64_t last = status_of(leader).log_last;

    cluster_cut(leader, true);
    ask_put(&client.a, leader, "key", "x");
    CLUSTER_UNTIL(status_of(leader).log_last > last);
    sim_node_disk_faults(leader->machine,
                         &(struct sim_disk_faults){.write_eio = 1000000, .sync_eio = 1000000});
    ask_put(&client.b, leader, "key", "y");
    CLUSTER_UNTIL(leader->broken);
    ask_put(&client.c, leader, "key", "z");
    replica_abandon(leader->replica);
    assert_int_equal(client.a.code, Q_UNKNOWN);
    assert_int_equal(client.b.done, 1);
    assert_int_equal(client.c.code, Q_CLOSED);
}
