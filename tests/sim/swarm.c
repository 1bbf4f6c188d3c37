#include "tests/sim/swarm.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/rng.h"

enum {
    NEARLY_ALL_IN = 4,
    LARGE_IN = 8,
    GROWS_IN = 8,
    GROWTH_US = 3000000,
    RUTHLESS_IN = 16,
    RESTLESS_IN = 4,
    UPGRADE_IN = 4,
    GOES_BACK_IN = 2,
    STORES_IN = 3,
    ENCRYPTED_IN = 2,
    TRANSACTIONS_IN = 3,
    LONG_WRITES_IN = 4,
    EXCLUSIVE_IN = 3,
    DEFAULT_LOCK_LIMIT_MS = 5000,
    LEASES_IN = 3,
    CALM_US = 25000000,
};

static uint64_t pick(struct rng *rng, const uint64_t *of, size_t n)
{
    return of[rng_between(rng, 0, n - 1)];
}

#define PICK(rng, ...)                                                                                       \
    pick(rng, (const uint64_t[]){__VA_ARGS__}, sizeof((const uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))

/* Long waits are as likely as short ones, on a scale of factors: from LOW to LOW * 2^DOUBLINGS. */
static uint64_t scaled(struct rng *rng, uint64_t low, unsigned doublings)
{
    uint64_t base = low << rng_between(rng, 0, doublings - 1);
    return rng_between(rng, base, base * 2);
}

/* The later kinds have a generator of their own. */
static uint32_t some_faults(struct rng *rng)
{
    uint32_t all = (UINT32_C(1) << FAULT_HANGING_FILE) - 1, some = 0;
    if (rng_between(rng, 1, NEARLY_ALL_IN) == 1) {
        return all & ~(UINT32_C(1) << rng_between(rng, 0, FAULT_HANGING_FILE - 1));
    }
    while (some == 0) {
        some = (uint32_t)rng_between(rng, 1, all) & all;
    }
    return some;
}

static uint32_t bit_of(enum fault fault)
{
    return UINT32_C(1) << fault;
}

static bool one_in(struct rng *rng, unsigned n)
{
    return rng_between(rng, 1, n) == 1;
}

/* The faults that break a part of a node, and the episodes that judge liveness. */
static void draw_half_dead(struct swarm *s)
{
    struct rng rng;

    rng_init(&rng, s->seed ^ UINT64_C(0x48414c46));
    if (one_in(&rng, 3)) {
        return;
    }
    s->faults |= one_in(&rng, 4) ? 0 : bit_of(FAULT_HANGING_FILE);
    s->faults |= one_in(&rng, 2) ? 0 : bit_of(FAULT_SLOW_FILE);
    s->faults |= one_in(&rng, 2) ? 0 : bit_of(FAULT_SILENCE);
    if (s->ruthless) {
        return;
    }
    s->faults |= bit_of(FAULT_CORE) | bit_of(FAULT_MEMBER_DEATH);
    if (one_in(&rng, GROWS_IN)) {
        s->nodes = 1;
        s->member_request_us = GROWTH_US;
    } else if (one_in(&rng, 4)) {
        /* The other clocks are right. A connection that loses single frames, as TCP never does, could hide
         * them. */
        s->faults = (s->faults | bit_of(FAULT_FAR_CLOCK)) & ~(bit_of(FAULT_JUMP) | bit_of(FAULT_WEATHER));
        s->stores = true;
    }
}

static void draw_preference(struct swarm *s)
{
    struct rng rng;

    rng_init(&rng, s->seed ^ UINT64_C(0x50524546));
    s->preferred = one_in(&rng, 3) ? (unsigned)rng_between(&rng, 1, s->nodes > 3 ? s->nodes : 3) : 0;
    s->disagrees = s->preferred != 0 && one_in(&rng, 4);
}

void swarm_draw(struct swarm *s, uint64_t seed)
{
    struct rng rng;
    rng_init(&rng, seed ^ UINT64_C(0x5741524d)); /* apart from what the simulated world draws */
    *s = (struct swarm){.seed = seed};
    s->nodes = rng_between(&rng, 0, 3) ? 3 : 5;
    s->clients = (unsigned)rng_between(&rng, 3, 8);
    s->election_ms = (unsigned)scaled(&rng, 300, 3);
    s->election_ms = s->election_ms > 2000 ? 2000 : s->election_ms;
    s->heartbeat_ms = s->election_ms / (unsigned)rng_between(&rng, 4, 5);
    s->batches = (unsigned)rng_between(&rng, 1, 4);
    s->segment_bytes = PICK(&rng, 64, 128, 512) * 1024;
    s->cache_bytes = PICK(&rng, 0, 4, 64, 1024) * 1024;
    s->compact_bytes = PICK(&rng, 16, 64, 128) * 1024;
    s->think_us = scaled(&rng, 150000, 4);
    s->fault_us = scaled(&rng, 450000, 4);
    s->faults_us = rng_between(&rng, 60, 180) * 1000000;
    s->faults = some_faults(&rng);
    s->large = rng_between(&rng, 1, LARGE_IN) == 1;
    s->ruthless = rng_between(&rng, 1, RUTHLESS_IN) == 1;
    s->keep_bytes = PICK(&rng, 0, 1, 64, 256) * 1024;
    s->snapshot_rate = PICK(&rng, 0, 100, 1024) * 1024;
    s->voters = rng_between(&rng, 0, 2) ? 3 : 5;
    s->member_request_us =
        rng_between(&rng, 1, RESTLESS_IN) == 1 && !s->ruthless ? scaled(&rng, 2000000, 3) : 0;
    s->upgrade = rng_between(&rng, 1, UPGRADE_IN) == 1;
    s->stores = rng_between(&rng, 1, STORES_IN) == 1;
    (void)rng_between(&rng, 1, UPGRADE_IN); /* keeps the later choices of the stored seeds */
    s->transactions = rng_between(&rng, 1, TRANSACTIONS_IN) == 1;
    s->lock_limit_ms = scaled(&rng, 200, 4);
    s->transaction_bytes = PICK(&rng, 0, 0, 1500);
    s->encrypted = rng_between(&rng, 1, ENCRYPTED_IN) == 1;
    s->goes_back = one_in(&rng, GOES_BACK_IN) && s->upgrade;
    s->long_writes = one_in(&rng, LONG_WRITES_IN);
    s->deferred = !one_in(&rng, EXCLUSIVE_IN);
    s->leases = one_in(&rng, LEASES_IN);
    if (s->ruthless) {
        s->faults |= UINT32_C(1) << FAULT_FLIP;
    }
    draw_half_dead(s);
    draw_preference(s);
}

void swarm_draw_long_writes(struct swarm *s)
{
    struct rng rng;

    rng_init(&rng, s->seed ^ UINT64_C(0x4c4f4e47));
    s->has_default_lock_limit = !one_in(&rng, 3);
    s->lock_limit_ms = s->has_default_lock_limit ? DEFAULT_LOCK_LIMIT_MS : s->lock_limit_ms;
    s->calm_us = s->member_request_us == 0 && !s->upgrade ? CALM_US : 0;
}

void swarm_print(const struct swarm *s)
{
    printf("seed %" PRIu64 ": %u nodes%s%s%s, election %u ms, heartbeat %u ms, %u batches, segments %" PRIu64
           " KiB, cache %" PRIu64 " KiB, log kept %" PRIu64 " KiB, images at %" PRIu64
           " KiB/s, %u clients that think %" PRIu64 " ms, an act every %" PRIu64 " ms for %" PRIu64
           " s, a wish every %" PRIu64 " ms for %u voters; faults:",
           s->seed, s->nodes, s->large ? " with a large database" : "",
           s->encrypted ? " on encrypted disks" : "", s->ruthless ? ", ruthless" : "", s->election_ms,
           s->heartbeat_ms, s->batches, s->segment_bytes / 1024, s->cache_bytes / 1024, s->keep_bytes / 1024,
           s->snapshot_rate / 1024, s->clients, s->think_us / 1000, s->fault_us / 1000,
           s->faults_us / 1000000, s->member_request_us / 1000, s->voters);
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        if (s->faults & (UINT32_C(1) << i)) {
            printf(" %s", fault_name(i));
        }
    }
    if (s->transactions) {
        printf("; transactions with a turn of %" PRIu64 " ms", s->lock_limit_ms);
    }
    if (s->long_writes) {
        printf("; long writes, with %s turn, and calm for %" PRIu64 " s",
               s->has_default_lock_limit ? "the default" : "a chosen", s->calm_us / 1000000);
    }
    fputs(s->upgrade ? "; an upgrade" : "", stdout);
    fputs(s->goes_back ? " in which nodes go back" : "", stdout);
    fputs(s->leases ? "; read leases" : "", stdout);
    if (s->preferred != 0) {
        printf("; %s prefer node %u", s->disagrees ? "most" : "all", s->preferred);
    }
    puts(s->deferred ? "; BEGIN is deferred" : "");
}
