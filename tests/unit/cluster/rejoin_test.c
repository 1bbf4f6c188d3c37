/* The option lost-disk = rejoin, on a whole cluster. The simulator has the usual cases (unattended.h). */
#include "cluster/replica/replica_status.h"
#include "cluster/transport/transport.h"
#include "tests/unit/cluster/newcomers.h"

static void (*tune_newcomer)(struct group_node *, struct replica_config *);

static void tune(struct group_node *node, struct replica_config *config)
{
    tune_newcomer(node, config);
    config->rejoins = true;
}

/* Three initial members, which keep their id and the list in their options. */
static void start(void)
{
    newcomers_start(1, 3);
    tune_newcomer = cluster.tune;
    cluster.tune = tune;
    for (unsigned i = 1; i <= 3; i++) {
        machine_kill(machine(i));
        machine(i)->founder = machine(i)->lacks_join = true;
        machine_restart(machine(i));
    }
    expect_members("1V 2V 3V");
}

static void lose_disk(unsigned number)
{
    machine_kill(machine(number));
    sim_disk_wipe(sim_node_disk(machine(number)->machine));
    machine_restart(machine(number));
}

NEWCOMERS_TEST(each_member_can_lose_its_disk_again_and_again)
{
    start();
    lose_disk(1);
    expect_members("2V 3V 4V");
    lose_disk(1);
    expect_members("2V 3V 5V");
    lose_disk(2);
    expect_members("3V 5V 6V");
    lose_disk(3);
    expect_members("5V 6V 7V");
    lose_disk(1);
    expect_members("6V 7V 8V");
    assert_int_equal(expect_all_keys(), 1);
}

NEWCOMERS_TEST(the_next_disk_may_be_replaced_as_soon_as_a_rejoined_node_is_ready)
{
    start();
    for (unsigned turn = 0; turn < 6; turn++) {
        unsigned number = 3 - turn % 3;

        lose_disk(number);
        for (unsigned ms = 0; !status_of(machine(number)).ready; ms++) {
            assert_true(ms < 60000);
            cluster_run_ms(1);
        }
    }
    expect_members("7V 8V 9V");
    assert_int_equal(expect_all_keys(), 1);
}

NEWCOMERS_TEST(a_later_member_that_does_not_know_the_old_id_does_not_end_a_rejoin)
{
    start();
    machine_kill(machine(2));
    lose_disk(1);
    const struct peers_self *self = &replica_context(machine(1)->replica)->peers->self;

    self->met(self->ctx, 7, &(struct meta_peer){.incarnation = 7, .durable_index = 100});
    cluster_run_ms(100);

    assert_true(rejoin_is_possible(replica_context(machine(1)->replica)));
}

NEWCOMERS_TEST(two_lost_disks_of_three_begin_no_cluster)
{
    start();
    lose_disk(1);
    lose_disk(2);
    cluster_run_ms(30000);
    assert_null(cluster_leader());
    assert_int_equal(machine_id(machine(1)), 1);
    assert_int_equal(machine_id(machine(2)), 2);
    assert_false(replica_is_excluded(machine(1)->replica, &(struct error){.code = Q_OK}));
    assert_says(status_of(machine(1)).waits, "as soon as a majority of the other voters runs");
    assert_false(replica_is_excluded(machine(1)->replica, &(struct error){}));
}

NEWCOMERS_TEST(a_first_member_that_has_rejoined_still_keeps_the_cluster_from_growing)
{
    start();
    lose_disk(1);
    expect_members("2V 3V 4V");
    machine_join(machine(4), machine(2), 0, 0);
    expect_refused(machine(4), Q_CONFLICT, "node 4 could start an empty cluster");
}

NEWCOMERS_TEST(a_member_that_runs_is_not_replaced_by_another_machine_with_its_address)
{
    start();
    snprintf(machine(4)->address, sizeof machine(4)->address, "%s", machine(3)->address);
    join_ask_set_rejoins(&joining_of(machine(4))->ask);
    machine_join(machine(4), machine(2), 0, 0);
    cluster_run_ms(5000);
    assert_says(join_last_error(joining_of(machine(4))->join), "node 3 still runs at");
    expect_members("1V 2V 3V");
}
