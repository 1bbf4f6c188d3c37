/* outages: the faults of the storage of the backups, one at a time. It fails, hangs, is slow, loses power,
 * comes back older, or loses files. Each seed draws a subset of these kinds. */
#ifndef QUORATE_TESTS_SIM_OUTAGES_H
#define QUORATE_TESTS_SIM_OUTAGES_H

#include "tests/sim/coverage.h"
#include "tests/sim/group.h"
#include "tests/sim/shared_store.h"

struct outages {
    /* Set by the caller, and kept. The rest begins as zeros. */
    struct group *group;
    struct coverage *coverage;
    struct rng *rng;
    struct shared_store *store;
    /* Read-only. */
    uint64_t troubled_us; /* the last time at which the storage failed, delayed a call or lost files */
    uint64_t lost_us;     /* the last time at which it lost files; 0: never */
    /* Private. */
    unsigned kinds; /* one bit each */
    uint64_t pause_us_max, change_us;
    const struct outage_kind *active; /* NULL: none */
    struct sim_disk_copy *copy;
    struct buf old_files; /* paths, each with its terminator */
    bool lost_under_lock; /* the backup that was running at the last loss still runs */
};

void outages_start(struct outages *o);
/* Call it several times a second. */
void outages_poll(struct outages *o);
/* Ends the current fault, and begins no other. */
void outages_end(struct outages *o);
void outages_close(struct outages *o);

#endif
