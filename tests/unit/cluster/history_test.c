/* Acknowledged writes that all members but one have lost, because a disk was set back. */
#include "tests/unit/cluster/newcomers.h"

#include "cluster/replica/replica_status.h"

static struct sim_disk_copy *old_disk;

static int tear_down(void **state)
{
    sim_disk_copy_free(old_disk);
    old_disk = NULL;
    return newcomers_tear_down(state);
}

/* An old copy and a node that was away lead without the writes that the third has. Returns the third; the old
 * copy has stopped by itself. */
static struct group_node *lose_writes(struct group_node **ret_old)
{
    newcomers.may_break = true;
    newcomers_start(7, 3);
    struct group_node *keeper = cluster_leader(), *away = cluster_follower(0), *old = cluster_follower(1);

    machine_kill(old);
    old_disk = sim_disk_copy(old->machine);
    machine_restart(old);
    cluster_settled();
    machine_kill(away);
    for (unsigned i = 0; i < 3; i++) {
        put_key(keeper);
    }
    CLUSTER_UNTIL(status_of(old).applied == status_of(keeper).applied);
    machine_kill(keeper);
    machine_kill(old);

    machine_restart(away);
    sim_disk_restore(old->machine, old_disk);
    machine_restart(old);
    CLUSTER_UNTIL(cluster_leader() != NULL);
    put_key(cluster_leader());
    machine_restart(keeper);
    CLUSTER_UNTIL(old->broken && status_of(keeper).dispute.open && cluster_leader() == away);
    *ret_old = old;
    return keeper;
}

TEST_CASE_WITH(the_last_copy_of_lost_writes_stays_until_it_is_discarded, NULL, tear_down)
{
    struct group_node *old, *keeper = lose_writes(&old), *leader = cluster_leader();
    const char *line;
    struct error e;
    uint64_t id = machine_id(old);

    /* A new member has what the leader has: that makes a majority. */
    machine_kill(old);
    machine_join(machine(4), leader, 0, id);
    CLUSTER_UNTIL(status_of(leader).count == 3 && status_of(leader).members[2].role == ROLE_VOTER);
    put_key(leader);
    cluster_run_ms(10000);
    assert_true(status_of(keeper).dispute.open && status_of(keeper).dispute.last_copy);
    assert_int_equal(status_of(keeper).installs, 0);
    assert_true(cluster_said(keeper, "content_disputed", &line) > 0);
    assert_says(line, "have lost entries");

    machine_kill(keeper);
    machine_restart(keeper);
    cluster_run_ms(10000);
    assert_true(status_of(keeper).dispute.open);
    assert_int_equal(status_of(keeper).installs, 0);

    assert_int_equal(replica_resolve_dispute(keeper->replica, false, &e), 0);
    CLUSTER_UNTIL(status_of(keeper).installs == 1);
    cluster_settled();
    assert_false(status_of(keeper).dispute.open);
}
