/* Machines come, go, move, die and come back in random order on a bad network, under load. Afterwards the
 * network is good, and everything that was wanted comes true: nothing acknowledged is lost, and whoever was
 * removed knows it. */
#include <inttypes.h>

#include "cluster/replica/replica_status.h"
#include "tests/unit/cluster/newcomers.h"

enum { STEPS = 40, CHANGES = 4 };

static struct storm {
    struct replica_change changes[CHANGES];
    bool asking[CHANGES];
    unsigned nodes; /* how many were ever used */
    uint64_t granted;
} storm;

static void on_changed(struct replica_change *change, const struct error *failed)
{
    storm.asking[change - storm.changes] = false;
    storm.granted += failed == NULL;
}

static struct group_node *any_running(void)
{
    unsigned first = (unsigned)sim_random(cluster.sim, 1, storm.nodes);

    for (unsigned i = 0; i < storm.nodes; i++) {
        struct group_node *node = machine(1 + (first + i) % storm.nodes);
        if (node->replica != NULL) {
            return node;
        }
    }
    return NULL;
}

/* Changes that a replica was asked for die with it. */
static void kill_node(struct group_node *node)
{
    for (unsigned i = 0; i < CHANGES; i++) {
        if (storm.asking[i] && node->replica != NULL &&
            storm.changes[i].owner == &node->replica->membership.changes) {
            storm.asking[i] = false;
        }
    }
    machine_kill(node);
}

static void ask(void)
{
    static const enum replica_verb verbs[] = {REPLICA_REMOVE, REPLICA_PROMOTE, REPLICA_DEMOTE,
                                              REPLICA_REPLACE};
    struct group_node *node = any_running();
    unsigned i = 0;

    while (i < CHANGES && storm.asking[i]) {
        i++;
    }
    if (node == NULL || i == CHANGES) {
        return;
    }
    storm.changes[i] = (struct replica_change){
        .verb = verbs[sim_random(cluster.sim, 0, 3)],
        .id = sim_random(cluster.sim, 1, storm.nodes),
        .timeout_ms = 5000,
        .done = on_changed,
    };
    if (storm.changes[i].verb == REPLICA_REPLACE && sim_random(cluster.sim, 0, 1) == 0) {
        storm.changes[i].with = sim_random(cluster.sim, 1, storm.nodes);
    }
    storm.asking[i] = true;
    replica_change_member(node->replica, &storm.changes[i]);
}

static void come_or_go(void)
{
    struct group_node *node = machine(sim_random(cluster.sim, 1, storm.nodes));

    if (node->replica == NULL && joining_of(node)->join == NULL && node->id != 0) {
        machine_restart(node);
    } else {
        kill_node(node);
    }
}

static void join(void)
{
    struct group_node *at = any_running();

    if (storm.nodes < GROUP_MAX && at != NULL) {
        bool replaces = sim_random(cluster.sim, 0, 2) == 0;
        uint64_t replaced = replaces ? sim_random(cluster.sim, 1, storm.nodes) : 0;

        storm.nodes++;
        machine_join(machine(storm.nodes), at, 0, replaced);
    }
}

/* Whether all know where everybody is. If all of them moved at once, nobody would find anybody any more. */
static bool all_found(void)
{
    struct group_node *leader = cluster_leader();

    if (leader == NULL) {
        return false;
    }
    struct replica_status known = status_of(leader);
    for (unsigned i = 0; i < known.count; i++) {
        for (unsigned j = 1; j <= storm.nodes; j++) {
            struct group_node *node = machine(j);
            if (machine_id(node) == known.members[i].id &&
                strcmp(node->address, known.members[i].address) != 0) {
                return false;
            }
        }
        if (!known.members[i].reachable) {
            return false;
        }
    }
    return true;
}

static void move(void)
{
    struct group_node *node = any_running();

    if (node != NULL && all_found()) {
        kill_node(node);
        snprintf(node->address, sizeof node->address, "%s:%d", sim_node_name(node->machine),
                 (int)sim_random(cluster.sim, 7001, 7999));
        machine_restart(node);
    }
}

static void cut(void)
{
    struct sim_node *a = machine(sim_random(cluster.sim, 1, storm.nodes))->machine;
    struct sim_node *b = machine(sim_random(cluster.sim, 1, storm.nodes))->machine;

    if (sim_random(cluster.sim, 0, 1) == 0 || a == b) {
        sim_net_heal(sim_network(cluster.sim));
    } else {
        sim_net_cut(sim_network(cluster.sim), a, b, true);
    }
}

static void transfer(void)
{
    struct group_node *leader = cluster_leader();
    struct error e;

    if (leader != NULL) {
        (void)consensus_transfer(leader->replica->context.consensus, 0, &e);
    }
}

static void blow(void)
{
    static const struct sim_net_faults bad = {
        .drop = 30000, .duplicate = 30000, .reorder = 30000, .delay_min_us = 50, .delay_max_us = 3000};

    sim_net_set_faults(sim_network(cluster.sim), &bad);
    for (unsigned i = 0; i < STEPS; i++) {
        switch (sim_random(cluster.sim, 0, 6)) {
        case 0:
        case 1: ask(); break;
        case 2: come_or_go(); break;
        case 3: join(); break;
        case 4: move(); break;
        case 5: cut(); break;
        case 6: transfer(); break;
        }
        try_key(any_running());
        cluster_run_ms(sim_random(cluster.sim, 0, 800));
    }
}

/* One of two questions of a machine was refused, and the other one granted when things had changed. */
static bool was_let_in_all_the_same(struct group_node *leader, const struct group_node *node)
{
    struct replica_status s = status_of(leader);

    for (unsigned i = 0; i < s.count; i++) {
        if (strcmp(s.members[i].address, node->address) == 0) {
            return true;
        }
    }
    return false;
}

/* A machine that may have been let in and did not hear it, or that asks one that is gone itself by now; and
 * one that has moved when those that it knows had, too, and is told where to look. */
static void join_anew(struct group_node *node)
{
    struct group_node *leader = cluster_leader();

    if (node->replica != NULL && leader != NULL && status_of(node).leader == 0) {
        kill_node(node);
        machine_restart(node);
    }
    if (node->replica == NULL && leader != NULL &&
        (joining_of(node)->refused.code == Q_OK || was_let_in_all_the_same(leader, node))) {
        machine_kill(node);
        machine_join_again(node, leader);
    }
}

/* All machines that ever were members run again, on a good network. */
static void calm(void)
{
    static const struct sim_net_faults good = {.delay_min_us = 50, .delay_max_us = 500};

    sim_net_set_faults(sim_network(cluster.sim), &good);
    sim_net_heal(sim_network(cluster.sim));
    for (unsigned i = 1; i <= storm.nodes; i++) {
        snprintf(newcomers.elsewhere[i - 1], sizeof newcomers.elsewhere[0], "%s", machine(i)->address);
    }
    newcomers.elsewhere_count = storm.nodes;
    for (unsigned i = 1; i <= storm.nodes; i++) {
        struct group_node *node = machine(i);

        if (node->replica == NULL && joining_of(node)->join == NULL && node->id != 0) {
            machine_restart(node);
        }
    }
    CLUSTER_UNTIL(cluster_leader() != NULL);
    for (unsigned i = 1; i <= storm.nodes; i++) {
        join_anew(machine(i));
    }
}

static bool is_listed(const struct replica_status *leader, uint64_t id)
{
    for (unsigned i = 0; i < leader->count; i++) {
        if (leader->members[i].id == id) {
            return true;
        }
    }
    return false;
}

/* All whom it knew have moved since, or were removed as well: it hears of nothing any more. */
static bool is_lost(const struct group_node *node, const struct replica_status *leader)
{
    struct replica_status s = status_of(node);

    for (unsigned i = 0; i < s.count; i++) {
        if (s.members[i].reachable && is_listed(leader, s.members[i].id)) {
            return false;
        }
    }
    return s.leader == 0;
}

/* Each machine that runs is a member, or knows that it is none any more; none asks any more to be let in. */
static bool know_their_end(void)
{
    struct replica_status leader = status_of(cluster_leader());

    for (unsigned i = 1; i <= storm.nodes; i++) {
        struct group_node *node = machine(i);
        bool member = node->replica != NULL && is_listed(&leader, machine_id(node));

        if (joining_of(node)->join != NULL) {
            return false;
        }
        if (node->replica != NULL && status_of(node).removed == member &&
            (member || !is_lost(node, &leader))) {
            return false;
        }
    }
    return true;
}

TEST_CASE(all_that_is_wanted_comes_true_when_the_storm_is_over)
{
    struct test_seeds seeds = test_seeds(12);
    uint64_t granted = 0, acknowledged = 0;

    for (uint64_t seed = seeds.first; seed < seeds.end; seed++) {
        storm = (struct storm){.nodes = 3};
        newcomers.voters = seed % 3 == 0 ? 5 : 3;
        newcomers_begin(seed, 3);
        blow();
        calm();
        uint64_t deadline = sim_now_us(cluster.sim) + 120 * (uint64_t)SECOND;
        uint64_t again = sim_now_us(cluster.sim) + 20 * (uint64_t)SECOND;
        while (!(members_settled() && know_their_end()) && sim_now_us(cluster.sim) < deadline &&
               sim_step(cluster.sim)) {
            for (unsigned i = 1; i <= storm.nodes && sim_now_us(cluster.sim) >= again; i++) {
                join_anew(machine(i));
            }
            again += sim_now_us(cluster.sim) >= again ? 20 * (uint64_t)SECOND : 0;
        }
        if (!members_settled() || !know_their_end()) {
            fail_msg("seed %" PRIu64 ": not settled: %s, %s", seed, members_shown(),
                     cluster_leader() != NULL ? status_of(cluster_leader()).reconciler : "");
        }
        acknowledged += expect_all_keys();
        granted += storm.granted;
        newcomers_tear_down(state);
    }
    printf("           %" PRIu64 " changes granted, %" PRIu64 " writes acknowledged\n", granted,
           acknowledged);
    assert_true(granted > 0 || seeds.end - seeds.first < 5);
}
