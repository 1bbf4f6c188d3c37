/* Acts that heal a majority, the core, and let the judge of liveness watch it. The other faults stay as they
 * are, and no other act begins, until the judge is content.
 *
 *     core:          IDLE ---------------------------------------------> JUDGING --> IDLE
 *     member-death:  IDLE --> CALMING <--> CHANGING -- a node dies ----> JUDGING --> IDLE
 *
 * CALMING heals all nodes, and waits until they follow one leader. In CHANGING the operator changes one
 * member. How many deaths that change must survive follows from the manual, and not from the leader's steps.
 */
#include <inttypes.h>

#include "tests/sim/nemesis_acts.h"
#include "tests/sim/peek.h"

enum {
    LOOK_US = 100000,
    EPISODES_MAX = 3, /* of each kind in a run */
    CHANGES_MAX = 4,  /* in an episode */
    CALM_US = 1500000,
    CALMING_US = 15000000, /* then the episode is given up */
    CHANGING_US = 1000000,
};

static uint64_t now_of(const struct nemesis *n)
{
    return sim_now_us(n->group->sim);
}

static unsigned bit_of(const struct group_node *node)
{
    return 1U << group_number(node);
}

static unsigned all_nodes(const struct nemesis *n)
{
    return (1U << n->group->count) - 1;
}

/* NODES is not empty. */
static struct group_node *one_of(struct nemesis *n, unsigned nodes)
{
    struct group_node *node = nemesis_any(n);

    while ((nodes & bit_of(node)) == 0) {
        node = nemesis_any(n);
    }
    return node;
}

/* The members whose files the test has not damaged. A founder without data would wait for all others. */
static unsigned undamaged(struct nemesis *n)
{
    unsigned nodes = 0;

    for (struct group_node *node = n->group->nodes; node < n->group->nodes + n->group->count; node++) {
        if (node->id != 0 && voters_had_data(&n->voters, node->id) && !node->damaged && !node->bad_pages &&
            !node->stale && !keeper_of(n->keeper, node)->given_up &&
            !fault_map_is_damaged(n->fault_map, node)) {
            nodes |= bit_of(node);
        }
    }
    return nodes;
}

static void enter(struct nemesis *n, enum episode_phase phase, uint64_t for_us)
{
    n->episode.phase = phase;
    n->episode.until_us = now_of(n) + for_us;
}

static void end_episode(struct nemesis *n, const char *why)
{
    group_say(n->group, "faults go on: %s", why);
    n->episode.phase = EPISODE_IDLE;
    voters_demand(&n->voters, 0);
    keeper_hold(n->keeper, 0);
    n->administrator->pace = ADMINISTRATOR_ACTS;
    nemesis_finish(n, n->episode.fault);
}

/* ---- JUDGING ---- */

static void begin_judging(struct nemesis *n, unsigned core)
{
    bool rates = (n->swarm->faults & (UINT32_C(1) << FAULT_RATE)) != 0;

    n->administrator->pace = ADMINISTRATOR_RESTS;
    voters_demand(&n->voters, 0);
    enter(n, EPISODE_JUDGING, nemesis_between(n, 2000000, 15000000));
    liveness_begin(&n->liveness, core, rates ? ~core : 0);
    group_say(n->group, "the core is %x, and has %" PRIu64 " ms", core, n->liveness.limit_us / 1000);
}

/* A change that the operator has asked for earlier may take the majority from the core. */
static bool core_is_majority(const struct nemesis *n)
{
    unsigned core = n->liveness.core;

    for (const struct group_node *node = n->group->nodes; node < n->group->nodes + n->group->count; node++) {
        if ((core & bit_of(node)) != 0 && node->replica != NULL && !node->broken) {
            struct configuration c = voters_of_node(node);

            if (c.count > 0 && !voters_majority(&c, core)) {
                return false;
            }
        }
    }
    return voters_majority(&n->voters.newest, core);
}

/* A follower whose disk is slow or has no byte left still answers heartbeats. So a leader that is cut off
 * from a part of the core, and has its majority only with such a follower, stays and commits little or
 * nothing. */
static bool leader_counts_on_bad_disk(const struct nemesis *n)
{
    const struct group_node *leader = group_leader(n->group);
    unsigned storing = 0, slow_or_full = 0;

    for (unsigned i = 0; i < n->group->count && leader != NULL; i++) {
        const struct group_node *node = &n->group->nodes[i];
        const struct sim_disk_faults *disk = &n->disks[i];
        bool is_slow = disk->file != NULL && disk->file_us != SIM_DISK_HANGS;

        if (node != leader && node->replica != NULL && (is_slow || disk->capacity != 0)) {
            slow_or_full |= bit_of(node);
        } else if (node == leader ||
                   (!disk->stuck && disk->file == NULL && group_alive(node) &&
                    sim_net_is_clear(sim_network(n->group->sim), leader->machine, node->machine))) {
            storing |= bit_of(node);
        }
    }
    return !voters_majority(&n->voters.newest, storing) &&
           voters_majority(&n->voters.newest, storing | slow_or_full);
}

static void look_while_judging(struct nemesis *n)
{
    if (n->episode.deaths == 0 && !core_is_majority(n)) {
        end_episode(n, "the core is no majority of the voters");
    } else if (leader_counts_on_bad_disk(n)) {
        end_episode(n, "the leader counts on a follower with a bad disk");
    } else if (liveness_look(&n->liveness, n->voters.newest.members) > n->episode.until_us) {
        coverage_path(n->coverage, n->episode.fault == FAULT_CORE ? PATH_CORE_LIVE : PATH_DEATH_SURVIVED);
        end_episode(n, "the core has made progress");
    }
}

/* ---- CALMING ---- */

/* True if each member follows the leader, and has applied what was committed at the last look. */
static bool is_calm(struct nemesis *n)
{
    struct group_node *leader = group_leader(n->group);
    struct replica_role lead, role;
    const char *why;

    if (leader == NULL || now_of(n) < n->silent_until_us ||
        (undamaged(n) & n->voters.newest.members) != n->voters.newest.members ||
        (unsigned)__builtin_popcount(n->voters.newest.voting) != n->voters.newest.count ||
        !administrator_is_content(n->administrator, leader, &why)) {
        return false;
    }
    replica_role(leader->replica, &lead);
    uint64_t commit = n->episode.commit;
    n->episode.commit = lead.commit;
    for (struct group_node *node = n->group->nodes; node < n->group->nodes + n->group->count; node++) {
        if ((n->voters.newest.members & bit_of(node)) == 0) {
            continue;
        }
        if (!group_alive(node) || node->has_failed_sync || keeper_may_fail(n->keeper, node)) {
            return false;
        }
        replica_role(node->replica, &role);
        if (role.term != lead.term || role.leader != leader->id || role.applied < commit) {
            return false;
        }
    }
    return true;
}

static void begin_calming(struct nemesis *n)
{
    n->administrator->pace = ADMINISTRATOR_FINISHES;
    n->episode.calm_us = now_of(n);
    enter(n, EPISODE_CALMING, CALMING_US);
}

/* ---- CHANGING ---- */

/* A slow change takes its last steps while the next CALMING has begun. */
static bool change_may_go_on(const struct episode *e)
{
    return e->changes > 0 && (e->phase == EPISODE_CHANGING || e->phase == EPISODE_CALMING);
}

static void die(void *ctx)
{
    struct nemesis *n = ctx;
    struct group_node *leader = group_leader(n->group);

    if (!change_may_go_on(&n->episode) || n->episode.steps != 0) {
        return;
    }
    struct group_node *node = leader != NULL && nemesis_between(n, 0, 1)
                                  ? leader
                                  : one_of(n, n->voters.newest.members | n->episode.before);
    keeper_hold(n->keeper, bit_of(node));
    keeper_take_down(n->keeper, node, nemesis_between(n, 0, 1) ? DOWN_POWER : DOWN_KILL, 0);
    begin_judging(n, all_nodes(n) & ~bit_of(node));
}

/* While the entry of the step is on its way, or just after it is committed, or before the next step. */
static void die_soon(struct nemesis *n)
{
    static const uint64_t within_us[] = {0, 1000, 3000, 150000};

    sim_call(n->group->sim, now_of(n) + nemesis_between(n, 0, within_us[nemesis_between(n, 0, 3)]), die, n);
}

static void begin_changing(struct nemesis *n)
{
    struct episode *e = &n->episode;
    unsigned before = n->voters.newest.count;

    e->changes++;
    e->before = n->voters.newest.members;
    unsigned after = administrator_change(n->administrator, &n->voters.newest);
    e->deaths = voters_survive(after < before ? after : before);
    e->steps = (unsigned)nemesis_between(n, 0, 4);
    voters_demand(&n->voters, e->deaths);
    enter(n, EPISODE_CHANGING, CHANGING_US);
    if (e->steps == 0) {
        die_soon(n);
    }
}

void nemesis_look(struct nemesis *n)
{
    nemesis_poll_write_lock(n);
    if (!voters_look(&n->voters)) {
        return;
    }
    if (n->voters.newest.count < NEMESIS_CLOCK_VOTERS) {
        nemesis_correct_clock(n);
    }
    if (change_may_go_on(&n->episode) && n->episode.steps > 0 && --n->episode.steps == 0) {
        die_soon(n);
    }
}

/* ---- episodes ---- */

static void look(void *ctx)
{
    struct nemesis *n = ctx;
    struct episode *e = &n->episode;

    if (e->phase == EPISODE_JUDGING) {
        look_while_judging(n);
    } else if (e->phase == EPISODE_CHANGING) {
        if (now_of(n) > e->until_us) {
            begin_calming(n);
        }
    } else if (e->changes == CHANGES_MAX || now_of(n) > e->until_us) {
        end_episode(n, "no node has died");
    } else if (!is_calm(n)) {
        e->calm_us = now_of(n);
    } else if (now_of(n) - e->calm_us >= CALM_US) {
        begin_changing(n);
    }
    if (e->phase != EPISODE_IDLE) {
        sim_call(n->group->sim, now_of(n) + LOOK_US, look, n);
    }
}

static void begin_episode(struct nemesis *n, enum fault fault)
{
    n->episode = (struct episode){.fault = fault};
    nemesis_begin(n, fault);
    sim_call(n->group->sim, now_of(n) + LOOK_US, look, n);
}

/* Returns 0 if too many voters are damaged. The leader is mostly left outside. */
static unsigned choose_core(struct nemesis *n)
{
    const struct configuration *c = &n->voters.newest;
    const struct group_node *leader = group_leader(n->group);
    unsigned usable = undamaged(n) & c->members, core = 0;

    if (leader != NULL && voters_majority(c, usable & ~bit_of(leader)) && nemesis_between(n, 0, 3) > 0) {
        usable &= ~bit_of(leader);
    }
    if (!voters_majority(c, usable)) {
        return 0;
    }
    while (!voters_majority(c, core)) {
        core |= bit_of(one_of(n, usable));
    }
    return core;
}

/* The faults that a run has at a given moment are few, so the nodes outside get some more. */
static void break_outside(struct nemesis *n, unsigned outside)
{
    static const enum fault kinds[] = {FAULT_SLOW_FILE, FAULT_STUCK_DISK, FAULT_FULL_DISK,
                                       FAULT_ONE_WAY,   FAULT_CLOG,       FAULT_SILENCE,
                                       FAULT_FAR_CLOCK, FAULT_KILL,       FAULT_PAUSE};

    for (unsigned left = 2 * (unsigned)__builtin_popcount(outside); left > 0; left--) {
        enum fault fault = nemesis_between(n, 0, 2) == 0
                               ? FAULT_HANGING_FILE
                               : kinds[nemesis_between(n, 0, sizeof kinds / sizeof kinds[0] - 1)];

        n->victim = one_of(n, outside);
        if ((n->swarm->faults & ~n->only->without & (UINT32_C(1) << fault)) != 0) {
            nemesis_play(n, fault);
        }
    }
    n->victim = NULL;
}

void act_CORE(struct nemesis *n)
{
    unsigned core = n->coverage->faults[FAULT_CORE] < EPISODES_MAX ? choose_core(n) : 0;

    if (core != 0) {
        begin_episode(n, FAULT_CORE);
        break_outside(n, n->voters.newest.members & ~core);
        keeper_hold(n->keeper, ~core);
        nemesis_end_slow_files(n);
        nemesis_undo_jumps(n, core);
        nemesis_heal(n, core);
        begin_judging(n, core);
    }
}

void act_MEMBER_DEATH(struct nemesis *n)
{
    if (n->administrator->group != NULL && n->coverage->faults[FAULT_MEMBER_DEATH] < EPISODES_MAX) {
        begin_episode(n, FAULT_MEMBER_DEATH);
        nemesis_undo_jumps(n, all_nodes(n));
        nemesis_heal(n, all_nodes(n));
        begin_calming(n);
    }
}
