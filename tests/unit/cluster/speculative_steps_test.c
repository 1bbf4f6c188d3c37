/* Two writes are on their way, the second behind the pending first. A fault occurs at each step of the
 * simulator, one step per run. The oracle checks the responses that their clients and a reader got. */
#include "cluster/integrity/content_check.h"
#include "cluster/replica/replica_impl.h"
#include "cluster/vacuum/vacuum.h"
#include "tests/unit/cluster/snapshot_scene.h"

#define FIRST_WRITE  "INSERT INTO mark VALUES ('first', randomblob(30000))"
#define SECOND_WRITE "INSERT INTO mark SELECT 'second', count(*) FROM mark"

enum { ROWS = 100, STEPS_MIN = 20, FAULT_MS = 4000 };

static struct group_node *leader;

static void begin(unsigned nodes, unsigned step)
{
    cluster_tear_down(NULL);
    snapshot_set_up(NULL);
    if (step % 2 == 1) {
        cluster_encrypt();
    }
    scene.rows = ROWS;
    snapshot_start(nodes);
    expect_done(ask_sql(&client.a, cluster_leader(), COMMAND_SQL_EXECUTE, "CREATE TABLE mark (name, value)"));
    leader = cluster_settled();
}

static void take_step(void)
{
    assert_true(cluster_step(UINT64_MAX));
}

/* The second is sent while the first runs, so that they get two entries. */
static void send_writes(void)
{
    uint64_t last = batcher_last_index(leader->replica->context.batcher);

    ask_sql(&client.a, leader, COMMAND_SQL_EXECUTE, FIRST_WRITE);
    CLUSTER_UNTIL(batcher_last_index(leader->replica->context.batcher) > last || client.a.done > 0);
    ask_sql(&client.b, leader, COMMAND_SQL_EXECUTE, SECOND_WRITE);
}

static bool are_answered(void)
{
    return client.a.done > 0 && client.b.done > 0;
}

static unsigned rows_named(const char *name)
{
    char sql[100];

    snprintf(sql, sizeof sql, "SELECT count(*) FROM mark WHERE name = '%s'", name);
    expect_done(ask_sql(&client.d, cluster_leader(), COMMAND_SQL_QUERY, sql));
    return (unsigned)strtoul(client.d.shown + strlen("rows "), NULL, 10);
}

static void expect_as_told(const struct asker *a, unsigned rows)
{
    bool is_known = a->done > 0 && a->code != Q_UNKNOWN;
    bool is_done = a->code == Q_OK && strncmp(a->shown, "write", strlen("write")) == 0;

    assert_in_range(rows, is_known && is_done, !is_known || is_done);
}

/* Client C has read the leader's own rows when the fault came. */
static void judge(void)
{
    snapshot_settled();
    unsigned first = rows_named("first"), second = rows_named("second");

    expect_as_told(&client.a, first);
    expect_as_told(&client.b, second);
    if (client.c.done > 0 && client.c.code == Q_OK) {
        assert_in_range(strtoul(client.c.shown + strlen("rows "), NULL, 10), 0, first + second);
    }
    for (unsigned i = 0; i < cluster.count; i++) {
        snapshot_scanned(&cluster.nodes[i]);
    }
    assert_string_equal(cluster.failure, "");
}

static void at_each_step(void (*fault)(void))
{
    bool is_over = false;
    unsigned step = 0;

    for (; !is_over; step++) {
        begin(3, step);
        send_writes();
        for (unsigned i = 0; i < step; i++) {
            take_step();
        }
        is_over = are_answered();
        client.c.request.level = READ_NONE;
        ask_sql(&client.c, leader, COMMAND_SQL_QUERY, "SELECT count(*) FROM mark");
        fault();
        judge();
    }
    assert_true(step > STEPS_MIN);
}

static void depose(void)
{
    cluster_cut(leader, true);
    cluster_run_ms(FAULT_MS);
    cluster_cut(leader, false);
    CLUSTER_UNTIL(are_answered());
}

static void hand_over(void)
{
    struct error ignored; /* the writes go on then */

    (void)consensus_transfer(leader->replica->context.consensus, cluster_follower(0)->id, &ignored);
    CLUSTER_UNTIL(are_answered());
}

static void kill_process(void)
{
    group_kill(leader);
    group_boot(leader);
}

static void cut_power(void)
{
    group_crash(leader);
    cluster_run_ms(FAULT_MS);
    group_boot(leader);
}

static void fill_disk(void)
{
    uint64_t used = sim_disk_used(sim_node_disk(leader->machine));

    sim_node_disk_faults(leader->machine, &(struct sim_disk_faults){.capacity = used});
    cluster_run_ms(FAULT_MS);
    sim_node_disk_faults(leader->machine, &(struct sim_disk_faults){.capacity = 0});
    CLUSTER_UNTIL(are_answered());
}

CLUSTER_TEST(a_leader_may_be_cut_off_at_each_step_of_a_write, NULL)
{
    at_each_step(depose);
}

CLUSTER_TEST(a_leader_may_hand_over_at_each_step_of_a_write, NULL)
{
    at_each_step(hand_over);
}

CLUSTER_TEST(a_leader_may_be_killed_at_each_step_of_a_write, NULL)
{
    at_each_step(kill_process);
}

CLUSTER_TEST(a_leader_may_lose_power_at_each_step_of_a_write, NULL)
{
    at_each_step(cut_power);
}

CLUSTER_TEST(the_disk_of_a_leader_may_fill_at_each_step_of_a_write, NULL)
{
    at_each_step(fill_disk);
}

static bool has_vacuumed;

static void on_vacuumed(struct vacuum_wait *wait, const struct error *failed)
{
    assert_string_equal(failed != NULL ? failed->text : "", "");
    has_vacuumed = true;
}

/* Only a single node swaps its file while it leads. */
CLUSTER_TEST(a_write_may_begin_at_each_step_of_a_swap_of_the_file, NULL)
{
    bool is_over = false;
    unsigned step = 0;

    for (; !is_over; step++) {
        struct vacuum_wait wait = {.done = on_vacuumed};
        struct error e;

        begin(1, step);
        has_vacuumed = false;
        assert_int_equal(replica_vacuum(leader->replica, &wait, &e), 0);
        for (unsigned i = 0; i < step; i++) {
            take_step();
        }
        is_over = has_vacuumed;
        send_writes();
        CLUSTER_UNTIL(are_answered() && has_vacuumed);
        expect_done(&client.a);
        expect_done(&client.b);
        judge();
    }
    assert_true(step > STEPS_MIN);
}
