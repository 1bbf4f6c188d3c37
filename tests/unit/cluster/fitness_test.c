/* Disks that hang or are slow, on a whole cluster. The test plays what the env would measure. */
#include "cluster/replica/replica_impl.h"

#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/cluster.h"

#define HANGS UINT64_MAX
/* No module sets or clears it, because these nodes have no memory budget. */
#define UNFIT_OTHERWISE UNFIT_NO_MEMORY

/* Since SINCE_US the node writes without a pause, and each write takes WRITE_US. */
static struct disk {
    uint64_t since_us, write_us;
} disks[GROUP_MAX];

static void measure(void *ctx, struct disk_wait *ret_wait)
{
    const struct disk *d = &disks[(struct group_node *)ctx - cluster.nodes];
    uint64_t us = d->write_us != 0 ? (sim_now_us(cluster.sim) - d->since_us) % d->write_us : 0;

    *ret_wait = (struct disk_wait){us, "write", "log", us, us};
}

static void tune(struct group_node *node, struct replica_config *config)
{
    config->disk_wait = measure;
}

static int set_up(void **state)
{
    memset(disks, 0, sizeof disks);
    cluster_new(38);
    cluster.tune = tune;
    group_init(&cluster, cluster.sim, 3);
    cluster_settled();
    client.a.request.timeout_ms = client.b.request.timeout_ms = 10000;
    return 0;
}

static void set_disk(struct group_node *node, uint64_t write_us)
{
    disks[node - cluster.nodes] = (struct disk){sim_now_us(cluster.sim), write_us};
    sim_node_disk_faults(node->machine, &(struct sim_disk_faults){.stuck = write_us == HANGS});
}

static void write_for_ms(struct group_node *node, uint64_t ms)
{
    for (uint64_t end_us = sim_now_us(cluster.sim) + 1000 * ms; sim_now_us(cluster.sim) < end_us;) {
        expect_done(ask_put(&client.a, node, "key", "x"));
        cluster_run_ms(100);
    }
}

CLUSTER_TEST(a_leader_whose_disk_hangs_hands_over_within_five_seconds_and_says_why, set_up)
{
    struct group_node *sick = cluster_leader(), *other = cluster_follower(0);

    set_disk(sick, HANGS);
    ask_put(&client.a, sick, "key", "x");
    cluster_run_ms(2000);
    assert_ptr_equal(cluster_leader(), sick);
    cluster_run_ms(2000);

    assert_ptr_not_equal(cluster_leader(), sick);
    expect_done(&client.a); /* it was not in the log yet */
    expect_done(ask_put(&client.a, other, "key", "y"));
    assert_int_equal(cluster_said(sick, "disk_hangs file=log call=write", NULL), 1);
    assert_false(status_of(sick).ready);
    assert_non_null(strstr(status_of(sick).disk_trouble, "a write of log has not returned"));
    assert_non_null(strstr(cluster_transfer(other, sick->id).text, "its disk hangs"));

    set_disk(sick, 0);
    CLUSTER_UNTIL(status_of(sick).ready);
    cluster_run_ms(100);
    assert_int_equal(cluster_transfer(other, sick->id).code, Q_OK);
}

CLUSTER_TEST(a_write_that_waits_for_its_try_on_a_disk_that_hangs_is_done_by_the_next_leader, set_up)
{
    struct group_node *sick = cluster_leader();

    set_disk(sick, HANGS);

    expect_done(ask_sql(&client.a, sick, COMMAND_SQL_EXECUTE, "CREATE TABLE t (a)"));
}

CLUSTER_TEST(a_follower_whose_disk_hangs_leaves_all_requests_to_the_leader, set_up)
{
    struct group_node *sick = cluster_follower(0);
    expect_done(ask_put(&client.a, sick, "key", "x"));
    cluster_settled();

    set_disk(sick, HANGS);
    CLUSTER_UNTIL(status_of(sick).disk_hangs);

    for (enum read_level level = READ_NONE; level <= READ_LINEARIZABLE; level++) {
        client.b.request.level = level;
        expect_shown(ask_get(&client.b, sick, "key"), "v1 x");
    }
    expect_done(ask_sql(&client.b, sick, COMMAND_SQL_REQUEST, "SELECT 1"));
    expect_done(ask_put(&client.a, sick, "key", "y"));
}

CLUSTER_TEST(leadership_stays_if_all_disks_hang, set_up)
{
    uint64_t term = status_of(cluster_leader()).term;

    set_disk(cluster_leader(), HANGS);
    cluster_run_ms(200);
    set_disk(cluster_follower(0), HANGS);
    set_disk(cluster_follower(1), HANGS);
    cluster_run_ms(20000);

    assert_int_equal(status_of(cluster_leader()).term, term);
    assert_int_equal(cluster_said(NULL, "transfer", NULL), 0);
}

CLUSTER_TEST(a_leader_with_a_far_slower_disk_hands_over_within_five_seconds, set_up)
{
    static const uint64_t write_ms[] = {120, 400, 2000};

    for (unsigned i = 0; i < sizeof write_ms / sizeof write_ms[0]; i++) {
        struct group_node *sick = cluster_leader();

        set_disk(sick, write_ms[i] * 1000);
        write_for_ms(sick, 4500);
        assert_ptr_not_equal(cluster_leader(), sick);
        assert_true(status_of(sick).disk_slow && status_of(sick).ready);

        set_disk(sick, 0);
        write_for_ms(sick, 3000);
        assert_false(status_of(sick).disk_slow);
    }
}

CLUSTER_TEST(leadership_stays_if_the_disks_of_a_majority_are_slow, set_up)
{
    struct group_node *leader = cluster_leader();

    set_disk(leader, 400 * 1000);
    set_disk(cluster_follower(0), 120 * 1000);
    write_for_ms(leader, 15000);

    assert_int_equal(cluster_said(NULL, "disk_slow", NULL), 0);
    assert_ptr_equal(cluster_leader(), leader);
}

CLUSTER_TEST(neither_one_stall_nor_writes_without_entries_make_a_disk_slow, set_up)
{
    struct group_node *leader = cluster_leader();

    set_disk(leader, 10 * (uint64_t)SECOND);
    write_for_ms(leader, 2300);
    set_disk(leader, 0);
    write_for_ms(leader, 2000);
    set_disk(leader, 120 * 1000); /* as while a large write is tried */
    cluster_run_ms(20000);

    assert_int_equal(cluster_said(NULL, "disk_", NULL), 0);
    assert_ptr_equal(cluster_leader(), leader);
}

CLUSTER_TEST(an_unfit_node_is_not_elected_while_a_fitter_one_can_be, set_up)
{
    struct group_node *sick = cluster_follower(0);
    fitness_set(&sick->replica->fitness, UNFIT_OTHERWISE, true);
    uint64_t sick_id = sick->id;

    for (unsigned i = 0; i < 10; i++) {
        struct group_node *old = cluster_settled();

        group_kill(old);
        CLUSTER_UNTIL(cluster_leader() != NULL);
        assert_int_not_equal(cluster_leader()->id, sick_id);
        group_boot(old);
    }
}

CLUSTER_TEST(an_unfit_node_that_has_the_longest_log_passes_it_on, set_up)
{
    struct group_node *leader = cluster_leader(), *sick = cluster_follower(0), *behind = cluster_follower(1);
    fitness_set(&sick->replica->fitness, UNFIT_OTHERWISE, true);
    group_kill(behind);
    expect_done(ask_put(&client.a, leader, "key", "x"));

    group_kill(leader);
    group_boot(behind);

    CLUSTER_UNTIL(cluster_leader() == behind);
    expect_shown(ask_get(&client.a, behind, "key"), "v1 x");
}

CLUSTER_TEST(a_leader_knows_which_follower_applies_late, set_up)
{
    struct group_node *leader = cluster_leader(), *late = cluster_follower(0), *other = cluster_follower(1);
    const struct fitness *f = &leader->replica->fitness;

    sim_node_disk_faults(late->machine, &(struct sim_disk_faults){.stuck = true});
    write_for_ms(leader, 1500);
    assert_true(fitness_announced(f, late->id)->lags);
    assert_false(fitness_announced(f, other->id)->lags);

    set_disk(late, 0);
    CLUSTER_UNTIL(!fitness_announced(f, late->id)->lags);
}
