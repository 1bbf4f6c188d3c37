/* Copies of a node that are started while it runs, and restarts that look like them. */
#include "cluster/replica/replica_impl.h"
#include "cluster/replica/replica_status.h"
#include "cluster/transport/rivals.h"
#include "tests/unit/cluster/cluster.h"

enum {
    SAVED_MS = 6000,    /* by then all have saved what they remember */
    SETTLED_MS = 12000, /* by then silent connections have ended, and were dialled again */
};

static struct group_node *leader, *original, *third;
static char elsewhere[2][PEERS_ADDRESS_MAX + 1];

static void put(void)
{
    CLUSTER_UNTIL(cluster_leader() != NULL);
    expect_done(ask_put(&client.a, cluster_leader(), "key", "value"));
}

static void begin(uint64_t seed)
{
    cluster_new(seed);
    group_init(&cluster, cluster.sim, 3);
    put();
    leader = cluster_settled();
    original = cluster_follower(0);
    third = cluster_follower(1);
    cluster_run_ms(1000);
}

static int set_up(void **state)
{
    begin(93);
    return 0;
}

/* A machine that is off, with the present disk of NODE. It advertises its own address. */
static struct group_node *clone_machine(const struct group_node *node)
{
    struct group_node *copy = group_add_spare(&cluster);
    struct sim_disk_copy *disk = sim_disk_copy(node->machine);

    sim_disk_restore(copy->machine, disk);
    sim_disk_copy_free(disk);
    copy->id = node->id;
    copy->founder = copy->moved = true;
    return copy;
}

static void cut(const struct group_node *a, const struct group_node *b, bool is_cut)
{
    sim_net_cut(sim_network(cluster.sim), a->machine, b->machine, is_cut);
    sim_net_cut(sim_network(cluster.sim), b->machine, a->machine, is_cut);
}

static bool is_connected(const struct group_node *a, const struct group_node *b)
{
    return peers_connected(a->replica->context.peers, b->id) &&
           peers_can_hear(a->replica->context.peers, b->id);
}

static uint64_t boots_seen(const struct group_node *by, const struct group_node *of)
{
    return peer_memory_find(by->replica->context.files, of->id).boots;
}

/* As a node of 0.4.0, it admits each process. */
static void admit_rivals(struct group_node *node)
{
    node->replica->context.peers->self.refuse_rival = NULL;
    node->replica->context.peers->self.is_copy = NULL;
}

/* Switches the copies off. The three members must work at their addresses, also after a restart of each. */
static void expect_unharmed(void)
{
    struct replica_member member;

    for (unsigned i = 3; i < cluster.count; i++) {
        if (cluster.nodes[i].replica != NULL) {
            group_kill(&cluster.nodes[i]);
        }
    }
    sim_net_heal(sim_network(cluster.sim));
    cluster_run_ms(SAVED_MS);
    for (struct group_node *node = cluster.nodes; node < cluster.nodes + 3; node++) {
        assert_false(node->broken);
        group_kill(node);
        group_boot(node);
        cluster_run_ms(1000);
        put();
        assert_true(replica_member(cluster_settled()->replica, node->id, &member));
        assert_string_equal(member.address, node->address);
        assert_false(node->broken);
    }
}

CLUSTER_TEST(a_copy_stops_and_the_members_remember_nothing_of_it, set_up)
{
    struct group_node *copy = clone_machine(original);

    group_boot(copy);

    CLUSTER_UNTIL(copy->broken);
    assert_int_equal(boots_seen(leader, original), 1);
    assert_int_equal(boots_seen(third, original), 1);
    assert_int_equal(cluster_said(NULL, "peer_moved", NULL), 0);
    expect_unharmed();
}

CLUSTER_TEST(a_copy_does_not_start_again_while_its_original_is_off, set_up)
{
    struct group_node *copy = clone_machine(original);
    group_boot(copy);
    CLUSTER_UNTIL(copy->broken);
    group_kill(copy);
    group_kill(original);

    group_boot(copy);

    assert_says(cluster.failure, "copy");
    cluster.failure[0] = '\0';
}

CLUSTER_TEST(a_leader_that_does_not_reach_the_original_refuses_the_copy_and_reports_it, set_up)
{
    struct group_node *copy = clone_machine(original);
    cut(leader, original, true);
    cut(copy, third, true);
    CLUSTER_UNTIL(!peers_can_hear(leader->replica->context.peers, original->id));

    group_boot(copy);

    CLUSTER_UNTIL(status_of(leader).second_process_of != 0);
    put();
    assert_int_equal(boots_seen(leader, original), 1);
    expect_unharmed();
}

CLUSTER_TEST(the_report_of_a_copy_ends_with_the_copy, set_up)
{
    struct group_node *copy = clone_machine(original);
    cut(copy, third, true);
    group_boot(copy);
    CLUSTER_UNTIL(copy->broken);
    assert_int_not_equal(status_of(leader).second_process_of, 0);

    group_kill(copy);

    CLUSTER_UNTIL(status_of(leader).second_process_of == 0);
}

static void tell_copies_of_each_other(struct group_node *node, struct replica_config *config)
{
    config->elsewhere = elsewhere;
    config->elsewhere_count = group_number(node) >= 3 ? 2 : 0;
}

/* The copies meet before they reach a member. */
static void start_two_copies(struct group_node *copies[2])
{
    copies[0] = clone_machine(original);
    copies[1] = clone_machine(third);
    cluster.tune = tell_copies_of_each_other;
    for (unsigned i = 0; i < 2; i++) {
        snprintf(elsewhere[i], sizeof elsewhere[i], "%s", copies[i]->address);
        cluster_cut(copies[i], true);
    }
    cut(copies[0], copies[1], false);
    group_boot(copies[0]);
    group_boot(copies[1]);
    CLUSTER_UNTIL(is_connected(copies[0], copies[1]));
}

CLUSTER_TEST(two_copies_that_have_elected_a_leader_harm_no_member, set_up)
{
    struct group_node *copies[2];
    start_two_copies(copies);
    CLUSTER_UNTIL(status_of(copies[0]).ready && status_of(copies[1]).ready);
    uint64_t term = status_of(leader).term;

    sim_net_heal(sim_network(cluster.sim));
    cluster_run_ms(SETTLED_MS);

    assert_int_equal(status_of(leader).term, term);
    assert_int_not_equal(status_of(leader).second_process_of, 0);
    expect_unharmed();
}

CLUSTER_TEST(a_copy_that_runs_on_stays_refused_while_its_original_restarts, set_up)
{
    struct group_node *copies[2];
    start_two_copies(copies);
    CLUSTER_UNTIL(status_of(copies[0]).ready && status_of(copies[1]).ready);
    sim_net_heal(sim_network(cluster.sim));
    cluster_run_ms(SETTLED_MS);

    group_kill(original);
    cluster_run_ms(SAVED_MS);
    group_boot(original);

    expect_unharmed();
}

CLUSTER_TEST(an_original_goes_on_after_an_older_release_has_admitted_its_copy, set_up)
{
    struct group_node *copy = clone_machine(original);
    admit_rivals(third);

    group_boot(copy);

    CLUSTER_UNTIL(boots_seen(third, original) == 2);
    CLUSTER_UNTIL(copy->broken);
    expect_unharmed();
}

/* No member hears the original, so the copy is its next start. */
static struct group_node *replace_paused_original(void)
{
    struct group_node *copy = clone_machine(original);

    sim_node_pause(original->machine);
    group_boot(copy);
    CLUSTER_UNTIL(status_of(copy).ready);
    put();
    return copy;
}

CLUSTER_TEST(a_paused_node_that_was_replaced_stops_when_it_resumes, set_up)
{
    struct group_node *copy = replace_paused_original();

    sim_node_resume(original->machine);

    CLUSTER_UNTIL(original->broken);
    put();
    assert_true(status_of(copy).ready);
}

CLUSTER_TEST(an_original_that_lacks_what_its_copy_has_acknowledged_stops, set_up)
{
    cluster_cut(original, true);
    struct group_node *copy = replace_paused_original();
    CLUSTER_UNTIL(status_of(copy).applied == status_of(leader).commit);
    put();
    group_kill(copy);
    cluster_run_ms(SETTLED_MS);

    sim_node_resume(original->machine);
    cluster_cut(original, false);

    CLUSTER_UNTIL(original->broken);
    assert_int_equal(original->replica->context.raft->meta->boots, 1);
}

/* The members that saw those starts have never met this process. */
CLUSTER_TEST(a_disk_that_lacks_only_later_starts_is_an_old_copy, set_up)
{
    struct group_node *copy = clone_machine(original);
    for (unsigned i = 0; i < 2; i++) {
        group_kill(original);
        group_boot(original);
        CLUSTER_UNTIL(is_connected(original, leader));
    }
    group_kill(original);

    group_boot(copy);

    CLUSTER_UNTIL(copy->broken);
}

/* Returns the milliseconds until both members are connected to NODE, which starts now. */
static uint64_t time_to_get_in(struct group_node *node)
{
    uint64_t began_us = sim_now_us(cluster.sim);

    group_boot(node);
    CLUSTER_UNTIL(is_connected(node, leader) && is_connected(node, third));
    return (sim_now_us(cluster.sim) - began_us) / 1000;
}

CLUSTER_TEST(a_node_that_restarts_at_once_gets_in_at_once, set_up)
{
    for (unsigned i = 0; i < 12; i++) {
        (i % 3 == 0 ? group_kill : group_crash)(original);

        assert_in_range(time_to_get_in(original), 0, 500);
        cluster_run_ms(20 + i * UINT64_C(130)); /* the last handshake ends first */
    }
    assert_int_equal(cluster.fatals, 0);
}

CLUSTER_TEST(a_node_whose_old_connections_stay_open_gets_in_when_they_are_silent, set_up)
{
    cluster_cut(original, true);
    group_crash(original);
    struct group_node *moved = clone_machine(original);

    assert_in_range(time_to_get_in(moved), 0, RIVALS_SILENT_MS + 1200);

    assert_int_equal(cluster.fatals, 0);
    assert_int_equal(status_of(leader).second_process_of, 0);
}

CLUSTER_TEST(a_node_gets_in_although_the_reports_of_its_end_were_lost, set_up)
{
    struct sim_net_faults weather = {.drop = 1000000, .delay_min_us = 50, .delay_max_us = 500};

    group_kill(original);
    sim_net_set_faults(sim_network(cluster.sim), &weather);
    cluster_run_ms(300);
    weather.drop = 0;
    sim_net_set_faults(sim_network(cluster.sim), &weather);

    assert_in_range(time_to_get_in(original), 0, RIVALS_SILENT_MS);
}

/* Each seed draws which members are copied and when, which links are cut, and whether clients write. Each
 * original stays connected to one member at least. */
TEST_CASE(no_copy_harms_a_member_in_any_order_of_events)
{
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct rng rng;

        begin(seed);
        rng_init(&rng, seed);
        if (rng_between(&rng, 0, 1) == 0) {
            cut(original, rng_between(&rng, 0, 1) == 0 ? leader : third, true);
            cluster_run_ms(rng_between(&rng, 0, 8000));
        }
        for (uint64_t n = rng_between(&rng, 1, 3); n > 0; n--) {
            struct group_node *copy = clone_machine(&cluster.nodes[rng_between(&rng, 0, 2)]);

            copy->moved = rng_between(&rng, 0, 1) == 0;
            cut(copy, &cluster.nodes[rng_between(&rng, 0, 2)], true);
            group_boot(copy);
            cluster_run_ms(rng_between(&rng, 0, 200));
            if (rng_between(&rng, 0, 1) == 0) {
                expect_done(ask_put(&client.a, leader, "key", "value"));
            }
        }
        cluster_run_ms(SAVED_MS);

        expect_unharmed();
        cluster_tear_down(state);
    }
}
