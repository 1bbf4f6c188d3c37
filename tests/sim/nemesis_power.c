/* Acts on machines and processes: power, signals, clocks. */
#include <inttypes.h>

#include "tests/sim/leases.h"
#include "tests/sim/nemesis_acts.h"

/* A short absence is another test than a long one. */
static uint64_t absence(struct nemesis *n)
{
    return nemesis_between(n, 0, 2) ? nemesis_between(n, 50000, 8000000) : nemesis_between(n, 1000, 50000);
}

/* Between two events, or in the middle of one; and now and then once more while the node starts. */
void act_POWER(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);
    nemesis_begin(n, FAULT_POWER);
    if (nemesis_between(n, 0, 1)) {
        sim_node_crash_in(node->machine, (unsigned)nemesis_between(n, 1, 60));
    } else {
        keeper_take_down(n->keeper, node, DOWN_POWER, absence(n));
    }
    if (nemesis_between(n, 0, 3) == 0) {
        keeper_of(n->keeper, node)->boot_operations = (unsigned)nemesis_between(n, 1, 30);
    }
    nemesis_finish(n, FAULT_POWER);
}

static void kill_node(struct nemesis *n, struct group_node *node)
{
    nemesis_begin(n, FAULT_KILL);
    keeper_take_down(n->keeper, node, DOWN_KILL, absence(n));
    nemesis_finish(n, FAULT_KILL);
}

/* Beside transactions, a leader also dies when it next passes the write lock on. */
void act_KILL(struct nemesis *n)
{
    kill_node(n, nemesis_victim(n));
    n->awaits_passed_lock = n->swarm->transactions;
}

static void kill_leader(struct errand *errand)
{
    struct group_node *leader = group_leader(errand->nemesis->group);

    if (leader != NULL) {
        coverage_path(errand->nemesis->coverage, PATH_DOWN_IN_CHAIN);
        kill_node(errand->nemesis, leader);
    }
}

void nemesis_poll_write_lock(struct nemesis *n)
{
    uint64_t passed = n->coverage->paths[PATH_LOCK_PASSED_ON];

    if (n->awaits_passed_lock && passed > n->locks_passed) {
        n->awaits_passed_lock = false;
        errand_new(n, nemesis_between(n, 1, 2000), kill_leader);
    }
    n->locks_passed = passed;
}

static void take_all_down(struct nemesis *n, struct rng *rng)
{
    enum keeper_down how = rng_between(rng, 0, 2) == 0 ? DOWN_KILL : DOWN_POWER_ALL;

    nemesis_begin(n, FAULT_POWER_ALL);
    for (unsigned i = 0; i < n->group->count; i++) {
        keeper_take_down(n->keeper, &n->group->nodes[i], how, rng_between(rng, 1000, 3000000));
    }
    nemesis_finish(n, FAULT_POWER_ALL);
}

static void take_all_down_after_checkpoint(struct errand *errand)
{
    coverage_path(errand->nemesis->coverage, PATH_CHECKPOINT_ALL_DOWN);
    take_all_down(errand->nemesis, &errand->rng);
}

/* Half of the time, an operator has just asked each node for a checkpoint. */
void act_POWER_ALL(struct nemesis *n)
{
    if (nemesis_between(n, 0, 1) == 0) {
        take_all_down(n, &n->rng);
        return;
    }
    for (unsigned i = 0; i < n->group->count; i++) {
        if (group_alive(&n->group->nodes[i])) {
            replica_compact(n->group->nodes[i].replica);
        }
    }
    errand_new(n, nemesis_between(n, 1000, 200000), take_all_down_after_checkpoint);
}

static void resume(struct errand *errand)
{
    struct nemesis *n = errand->nemesis;
    unsigned i = (unsigned)(errand->node - n->group->nodes);
    if (n->paused[i] && errand->number == errand->node->boots) {
        group_say(n->group, "node %" PRIu64 " resumes", errand->node->id);
        sim_node_resume(errand->node->machine);
        n->paused[i] = false;
        nemesis_finish(n, FAULT_PAUSE);
    }
}

static void pause_node(struct nemesis *n, struct group_node *node)
{
    unsigned i = (unsigned)(node - n->group->nodes);
    struct errand *errand;

    if (node->replica == NULL || n->paused[i]) {
        return;
    }
    group_say(n->group, "node %" PRIu64 " pauses", node->id);
    nemesis_begin(n, FAULT_PAUSE);
    n->paused[i] = true;
    if (n->swarm->leases && nemesis_between(n, 0, 1)) {
        sim_node_suspend(node->machine);
    } else {
        sim_node_pause(node->machine);
    }
    errand = errand_new(n, absence(n), resume);
    errand->node = node;
    errand->number = node->boots;
}

static void pause_later(struct errand *errand)
{
    pause_node(errand->nemesis, errand->node);
}

/* A leader with a lease may pause just after it has begun a transfer. Its successor then campaigns at once.
 */
void act_PAUSE(struct nemesis *n)
{
    struct group_node *node = nemesis_victim(n);

    if (n->swarm->leases && nemesis_between(n, 0, 1) && leases_begin_transfer(node)) {
        errand_new(n, nemesis_between(n, 1, 1000), pause_later)->node = node;
    } else {
        pause_node(n, node);
    }
}

void act_JUMP(struct nemesis *n)
{
    int64_t ms = (int64_t)nemesis_between(n, 0, 7200000) - 3600000;
    struct group_node *node = nemesis_any(n);

    nemesis_begin(n, FAULT_JUMP);
    sim_node_wall_jump(node->machine, ms);
    n->jumped_ms[group_number(node)] += ms;
    if (n->jumped_ms[group_number(node)] > n->jumped_max_ms) {
        n->jumped_max_ms = n->jumped_ms[group_number(node)];
    }
    nemesis_finish(n, FAULT_JUMP);
}

void nemesis_undo_jumps(struct nemesis *n, unsigned nodes)
{
    for (unsigned i = 0; i < n->group->count; i++) {
        if ((nodes >> i & 1) != 0) {
            sim_node_wall_jump(n->group->nodes[i].machine, -n->jumped_ms[i]);
            n->jumped_ms[i] = 0;
        }
    }
}

static void end_rate(struct errand *errand)
{
    sim_node_clock_rate(errand->node->machine, 1000);
    nemesis_finish(errand->nemesis, FAULT_RATE);
}

void act_RATE(struct nemesis *n)
{
    struct errand *errand;
    unsigned permille =
        (unsigned)(nemesis_between(n, 0, 1) ? nemesis_between(n, 500, 1000) : nemesis_between(n, 1000, 2000));

    permille = n->swarm->leases ? leases_clock_rate(&n->rng) : permille;
    nemesis_begin(n, FAULT_RATE);
    errand = errand_new(n, nemesis_between(n, 1000000, 20000000), end_rate);
    errand->node = nemesis_any(n);
    sim_node_clock_rate(errand->node->machine, permille);
    group_say(n->group, "the clock of node %" PRIu64 " runs at %u permille", errand->node->id, permille);
}
