/* vacuums: now and then some node is asked to let all members rewrite their database files. It breaks
 * nothing; the nemesis likes nodes that are at it. */
#ifndef QUORATE_TESTS_SIM_VACUUMS_H
#define QUORATE_TESTS_SIM_VACUUMS_H

#include "cluster/vacuum/vacuum.h"
#include "tests/sim/group.h"

struct vacuums {
    struct group *group; /* NULL: not started */
    struct rng rng;
    struct vacuum_wait wait;
    struct group_node *asked; /* that runs one; NULL: none does */
    uint64_t asked_boots, next_us;
    bool over;
    bool rests; /* its owner sets it: no vacuum begins, whose handover could hide a stuck leader */
};

void vacuums_start(struct vacuums *v, struct group *group, uint64_t seed);
/* No new ones. */
void vacuums_end(struct vacuums *v);
/* Also one that was not started. */
bool vacuums_idle(const struct vacuums *v);

#endif
