#include <inttypes.h>
#include <stdlib.h>

#include "tests/sim/nemesis_acts.h"
#include "tests/sim/peek.h"

enum { HEAL_WEIGHT = 4, HELD_US = 1000000 };

uint64_t nemesis_between(struct nemesis *n, uint64_t low, uint64_t high)
{
    return rng_between(&n->rng, low, high);
}

struct group_node *nemesis_any(struct nemesis *n)
{
    return &n->group->nodes[nemesis_between(n, 0, n->group->count - 1)];
}

/* The first from START on. */
static struct group_node *one_that_sends(struct nemesis *n, unsigned start)
{
    for (unsigned i = 0; i < n->group->count; i++) {
        struct group_node *node = &n->group->nodes[(start + i) % n->group->count];
        struct peek at;
        if (node->replica == NULL || node->broken) {
            continue;
        }
        peek(node->replica, &at);
        if (at.sends) {
            return node;
        }
    }
    return NULL;
}

struct group_node *nemesis_victim(struct nemesis *n)
{
    struct group_node *leader = group_leader(n->group), *any = nemesis_any(n);
    struct group_node *sends = one_that_sends(n, (unsigned)(any - n->group->nodes));

    if (n->victim != NULL) {
        return n->victim;
    }
    if (sends != NULL && nemesis_between(n, 0, 1)) {
        return sends;
    }
    return nemesis_between(n, 0, 1) && leader != NULL ? leader : any;
}

void nemesis_begin(struct nemesis *n, enum fault fault)
{
    coverage_begin(n->coverage, fault, sim_now_us(n->group->sim));
}

void nemesis_finish(struct nemesis *n, enum fault fault)
{
    coverage_end(n->coverage, fault, sim_now_us(n->group->sim));
}

void nemesis_set_disk(struct nemesis *n, struct group_node *node)
{
    sim_node_disk_faults(node->machine, &n->disks[group_number(node)]);
}

static void on_errand(void *ctx)
{
    struct errand *errand = ctx;
    if (errand->nemesis->episode.phase != EPISODE_IDLE) {
        errand_again(errand, rng_between(&errand->rng, 1, HELD_US));
    } else if (!errand->nemesis->over) {
        errand->run(errand);
    }
}

void errand_again(struct errand *errand, uint64_t after_us)
{
    struct sim *sim = errand->nemesis->group->sim;
    sim_call(sim, sim_now_us(sim) + after_us, on_errand, errand);
}

struct errand *errand_new(struct nemesis *n, uint64_t after_us, void (*run)(struct errand *))
{
    struct errand *errand = calloc(1, sizeof *errand);
    if (errand == NULL) {
        abort();
    }
    errand->nemesis = n;
    errand->run = run;
    errand->next = n->errands;
    rng_init(&errand->rng, nemesis_between(n, 0, UINT64_MAX));
    n->errands = errand;
    errand_again(errand, after_us);
    return errand;
}

static void resume_node(struct nemesis *n, struct group_node *node)
{
    sim_node_resume(node->machine);
    if (n->paused[group_number(node)]) {
        n->paused[group_number(node)] = false;
        nemesis_finish(n, FAULT_PAUSE);
    }
}

static void make_whole(struct nemesis *n)
{
    sim_net_heal(sim_network(n->group->sim));
    if (n->cut) {
        n->cut = false;
        nemesis_finish(n, FAULT_CUT);
        nemesis_finish(n, FAULT_ONE_WAY);
    }
    for (unsigned i = 0; i < n->group->count; i++) {
        resume_node(n, &n->group->nodes[i]);
    }
}

static void heal_node(struct nemesis *n, struct group_node *node, unsigned peers)
{
    struct sim_net *net = sim_network(n->group->sim);

    resume_node(n, node);
    n->disks[group_number(node)] = (struct sim_disk_faults){.stuck = false};
    nemesis_set_disk(n, node);
    keeper_disk_fails(n->keeper, node, false);
    sim_node_clock_rate(node->machine, 1000);
    if (node == n->far_clock) {
        nemesis_correct_clock(n);
    }
    for (unsigned i = 0; i < n->group->count; i++) {
        if ((peers >> i & 1) != 0) {
            sim_net_cut(net, node->machine, n->group->nodes[i].machine, false);
            sim_net_clog(net, node->machine, n->group->nodes[i].machine, false);
            sim_net_slow(net, node->machine, n->group->nodes[i].machine, 0);
        }
    }
    keeper_revive(n->keeper, node);
}

void nemesis_heal(struct nemesis *n, unsigned nodes)
{
    n->weather = (struct sim_net_faults){.drop = 0};
    sim_net_set_faults(sim_network(n->group->sim), &n->weather);
    for (unsigned i = 0; i < n->group->count; i++) {
        if ((nodes >> i & 1) != 0) {
            heal_node(n, &n->group->nodes[i], nodes);
        }
    }
}

static enum fault choose(struct nemesis *n)
{
    unsigned sum = HEAL_WEIGHT, at;
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        sum += n->swarm->faults & (UINT32_C(1) << i) ? fault_weight((enum fault)i) : 0;
    }
    at = (unsigned)rng_between(&n->schedule, 0, sum - 1);
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        unsigned weight = n->swarm->faults & (UINT32_C(1) << i) ? fault_weight((enum fault)i) : 0;
        if (at < weight) {
            return (enum fault)i;
        }
        at -= weight;
    }
    return FAULT_COUNT;
}

void nemesis_play(struct nemesis *n, enum fault fault)
{
#define FAULT_ENTRY(NAME, name, weight, sentence) act_##NAME,
    static void (*const acts[])(struct nemesis *) = {FAULTS(FAULT_ENTRY)};

    acts[fault](n);
}

static void act(void *ctx)
{
    struct nemesis *n = ctx;
    enum fault fault = choose(n);
    unsigned number = n->acts++;

    /* While a snapshot is on its way, power fails more often: at every step of it, in the long run. */
    if (n->swarm->faults & (UINT32_C(1) << FAULT_POWER) && one_that_sends(n, 0) != NULL &&
        rng_between(&n->schedule, 0, 3) == 0) {
        fault = FAULT_POWER;
    }

    if (n->over || number >= NEMESIS_ACTS_MAX) {
        return;
    }
    if (n->episode.phase == EPISODE_IDLE && (!n->only->some || n->only->acts[number]) &&
        sim_now_us(n->group->sim) >= n->swarm->calm_us && !(n->only->without & (UINT32_C(1) << fault))) {
        rng_init(&n->rng, n->swarm->seed ^ (number + 1) * UINT64_C(0x9e3779b97f4a7c15));
        n->done[number] = true;
        group_say(n->group, "act %u: %s", number, fault == FAULT_COUNT ? "heal" : fault_name(fault));
        if (fault == FAULT_COUNT) {
            make_whole(n);
        } else {
            nemesis_play(n, fault);
        }
    }
    sim_call(n->group->sim, sim_now_us(n->group->sim) + rng_between(&n->schedule, 1, n->swarm->fault_us * 2),
             act, n);
}

void nemesis_start(struct nemesis *n, const struct nemesis_config *config)
{
    *n = (struct nemesis){
        .group = config->group,
        .keeper = config->keeper,
        .administrator = config->administrator,
        .fault_map = config->fault_map,
        .coverage = config->coverage,
        .swarm = config->swarm,
        .only = config->only,
    };
    liveness_init(&n->liveness, n->group, n->swarm);
    voters_init(&n->voters, n->group);
    rng_init(&n->schedule, n->swarm->seed ^ UINT64_C(0x4e454d45));
    sim_call(n->group->sim, sim_now_us(n->group->sim) + n->swarm->fault_us, act, n);
}

void nemesis_end(struct nemesis *n)
{
    struct group *g = n->group;

    n->over = true;
    group_say(g, "everything is made whole");
    make_whole(n);
    nemesis_heal(n, (1U << g->count) - 1);
    /* A leader with a wrong clock runs no job. If it is to lose its vote, it does not hand over to a node
     * with a wrong clock. */
    if (n->swarm->member_request_us != 0) {
        nemesis_undo_jumps(n, (1U << g->count) - 1);
    }
}

void nemesis_close(struct nemesis *n)
{
    for (struct errand *e = n->errands, *next; e != NULL; e = next) {
        next = e->next;
        free(e);
    }
    n->errands = NULL;
    liveness_close(&n->liveness);
    for (unsigned i = 0; i < GROUP_MAX; i++) {
        sim_disk_copy_free(n->copies[i]);
    }
}
