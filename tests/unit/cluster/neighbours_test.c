/* Short requests between whole replicas: does the member answer, and transfer your leadership. */
#include "tests/unit/cluster/cluster.h"

#include "cluster/replica/peer_call.h"

static struct scene {
    struct peer_call call;
    unsigned done;
    struct error failed;
} scene;

static void on_report(void *ctx, uint64_t after, struct buf *to)
{
    buf_put_u64(to, ((const struct group_node *)ctx)->id);
    buf_put_u64(to, after);
}

static void report(struct group_node *node, struct replica_config *config)
{
    config->report = on_report;
}

static int set_up(void **state)
{
    cluster_new(17);
    cluster.tune = report;
    group_init(&cluster, cluster.sim, 3);
    return 0;
}

static void on_done(struct peer_call *call, const struct error *failed)
{
    scene.done++;
    scene.failed = failed != NULL ? *failed : (struct error){.code = Q_OK};
}

static struct peer_call *new_call(void)
{
    scene.done = 0;
    scene.call = (struct peer_call){.timeout_ms = 1000, .done = on_done};
    return &scene.call;
}

static enum error_code contact(struct group_node *from, const struct group_node *to)
{
    replica_contact(from->replica, to->id, new_call());
    CLUSTER_UNTIL(scene.done == 1);
    return scene.failed.code;
}

CLUSTER_TEST(every_member_is_there_for_every_other, set_up)
{
    cluster_settled();
    for (unsigned i = 0; i < 3; i++) {
        for (unsigned k = 0; k < 3; k++) {
            assert_int_equal(contact(&cluster.nodes[i], &cluster.nodes[k]), Q_OK);
            assert_true(i == k || scene.call.elapsed_us > 0);
        }
    }
}

CLUSTER_TEST(a_member_sends_its_report_if_asked_for_it, set_up)
{
    struct group_node *node = cluster_settled();
    struct buf report;

    buf_init(&report, 100);
    for (unsigned i = 0; i < 3; i++) {
        struct peer_call *call = new_call();

        buf_clear(&report);
        call->report = &report;
        call->report_after = 7;
        replica_contact(node->replica, cluster.nodes[i].id, call);
        assert_int_equal(scene.done, 0);
        CLUSTER_UNTIL(scene.done == 1);
        assert_int_equal(scene.failed.code, Q_OK);
        assert_int_equal(report.len, 16);
        assert_int_equal(get_le64(report.data), cluster.nodes[i].id);
        assert_int_equal(get_le64(report.data + 8), 7);
    }
    buf_close(&report);
}

CLUSTER_TEST(a_member_that_is_switched_off_or_stands_still_is_not_there, set_up)
{
    struct group_node *leader = cluster_settled();
    struct group_node *other = cluster_follower(0), *third = cluster_follower(1);

    sim_node_pause(other->machine);
    assert_int_equal(contact(leader, other), Q_TIMEOUT); /* its connection still stands */
    sim_node_resume(other->machine);
    group_crash(other);
    cluster_run_ms(10000);
    assert_int_equal(contact(leader, other), Q_NO_LEADER);
    assert_int_equal(contact(leader, third), Q_OK);
}

CLUSTER_TEST(leadership_is_handed_over_on_request_of_the_leader_itself, set_up)
{
    struct group_node *leader = cluster_settled(), *next = cluster_follower(1);

    assert_int_equal(cluster_transfer(leader, 99).code, Q_NOT_FOUND);
    assert_int_equal(cluster_transfer(leader, next->id).code, Q_OK);
    CLUSTER_UNTIL(cluster_leader() == next);
}

CLUSTER_TEST(leadership_is_handed_over_on_request_of_a_follower, set_up)
{
    struct group_node *leader = cluster_settled(), *next = cluster_follower(1);

    assert_int_equal(cluster_transfer(next, 99).code, Q_NOT_FOUND);
    assert_ptr_equal(cluster_leader(), leader);
    assert_int_equal(cluster_transfer(cluster_follower(0), next->id).code, Q_OK);
    CLUSTER_UNTIL(cluster_leader() == next);
    cluster_settled();
    assert_int_equal(cluster_transfer(leader, 0).code, Q_OK);
    CLUSTER_UNTIL(cluster_leader() != NULL && cluster_leader() != next);
}

CLUSTER_TEST(without_a_majority_nobody_hands_over, set_up)
{
    struct group_node *leader = cluster_settled();
    struct group_node *other = cluster_follower(0), *third = cluster_follower(1);

    group_crash(leader);
    group_crash(third);
    cluster_run_ms(10000);
    assert_int_equal(cluster_transfer(other, 0).code, Q_NO_LEADER);
}
