#include "tests/sim/new_disks.h"

#include <inttypes.h>

#include "tests/sim/peek.h"

enum { PAUSE_MAX_US = 4 * 1000 * 1000 };

struct new_disks {
    struct group *group;
    bool is_new[GROUP_MAX];
};

static bool do_all_wait(void *ctx)
{
    struct new_disks *d = ctx;

    for (unsigned i = 0; i < d->group->founders; i++) {
        const struct group_node *node = &d->group->nodes[i];
        struct peek now = {.runs = false};

        if (d->is_new[i] && node->replica != NULL) {
            peek(node->replica, &now);
        }
        if (now.runs) {
            group_fail(d->group, "node %" PRIu64 " takes part in Raft with a new disk", node->id);
        }
    }
    return d->group->failure[0] == 0;
}

static bool have_founders_met(const struct group *g)
{
    for (const struct group_node *node = g->nodes; node < g->nodes + g->founders; node++) {
        if (!node->founder || node->stale || !group_alive(node)) {
            return false;
        }
        for (uint64_t id = 1; id <= g->founders; id++) {
            if (id != node->id && peek_remembered_boots(node->replica, id) == 0) {
                return false;
            }
        }
    }
    return true;
}

void new_disks_play(struct group *g, uint64_t seed)
{
    struct new_disks d = {.group = g};
    struct rng rng;

    if (g->founders < 3 || !have_founders_met(g)) {
        return;
    }
    rng_init(&rng, seed);
    uint64_t first = rng_between(&rng, 0, g->founders - 1);
    uint64_t lost = rng_between(&rng, g->founders / 2 + 1, g->founders - 1);
    for (struct group_node *node = g->nodes; node < g->nodes + g->count; node++) {
        if (node->replica != NULL) {
            group_kill(node);
        }
    }
    for (uint64_t i = 0; i < g->founders && do_all_wait(&d); i++) {
        struct group_node *node = &g->nodes[(first + i) % g->founders];

        if (i < lost) {
            group_say(g, "node %" PRIu64 " gets a new disk, and keeps its options", node->id);
            sim_disk_wipe(sim_node_disk(node->machine));
            d.is_new[group_number(node)] = true;
        }
        group_boot(node);
        sim_run_while(g->sim, do_all_wait, &d, sim_now_us(g->sim) + rng_between(&rng, 1, PAUSE_MAX_US));
    }
}
