#include "tests/sim/sizes.h"

#include <inttypes.h>

#include "base/rng.h"
#include "storage/command/command.h"

enum {
    KIB = 1024,
    CHOICES = 4,
    /* One in so many seeds: */
    DEFAULTS_IN = 8, /* has the sizes of production */
    MIXED_IN = 3,    /* has other sizes at each start */
};

/* 0 selects the default of production. */
static const uint64_t cache_kib[CHOICES] = {0, 16, 16, 64};
static const uint64_t checkpoint_kib[CHOICES] = {0, 16, 128, 1024};
static const uint64_t concurrent_kib[CHOICES] = {0, 0, 1, 48};
static const uint64_t concurrent_max[CHOICES] = {0, 0, 0, 2};
/* The writes of clients.h stay whole, because their oracle looks for their bytes in the log. */
static const uint64_t split_kib[CHOICES] = {0, 2, 2, 4};
static const uint64_t append_bytes[CHOICES] = {0, 0, 1, 2048};
static const uint64_t catch_up_kib[CHOICES] = {0, 0, 1, 256};
static const uint64_t wal_max_kib[CHOICES] = {0, 0, 64, 1024};

/* swarm.h draws these for the whole cluster. */
static const uint64_t segment_kib[CHOICES] = {64, 64, 128, 512};
static const uint64_t log_cache_kib[CHOICES] = {0, 4, 64, 1024};
static const uint64_t compact_kib[CHOICES] = {16, 16, 64, 128};

static uint64_t pick(struct rng *rng, const uint64_t choices[CHOICES])
{
    return choices[rng_between(rng, 0, CHOICES - 1)];
}

void sizes_draw(uint64_t seed, struct group_node *node, struct replica_config *config)
{
    struct rng rng;

    rng_init(&rng, seed ^ UINT64_C(0x53495a4553));
    if (rng_between(&rng, 1, DEFAULTS_IN) == 1) {
        return;
    }
    if (rng_between(&rng, 1, MIXED_IN) == 1) {
        rng_init(&rng, rng_between(&rng, 0, UINT64_MAX) + node->boots * GROUP_MAX + group_number(node));
        config->segment_bytes = pick(&rng, segment_kib) * KIB;
        config->cache_bytes = pick(&rng, log_cache_kib) * KIB;
        config->compact_bytes = pick(&rng, compact_kib) * KIB;
        config->batches_inflight = (unsigned)rng_between(&rng, 1, 4);
    }
    config->sqlite_cache_bytes = pick(&rng, cache_kib) * KIB;
    config->checkpoint_bytes = pick(&rng, checkpoint_kib) * KIB;
    config->concurrent_bytes = pick(&rng, concurrent_kib) * KIB;
    config->concurrent_max = (unsigned)pick(&rng, concurrent_max);
    config->split_bytes = pick(&rng, split_kib) * KIB;
    config->append_bytes = pick(&rng, append_bytes);
    config->catch_up_bytes = pick(&rng, catch_up_kib) * KIB;
    config->wal_max = pick(&rng, wal_max_kib) * KIB;
    config->verify_installs = rng_between(&rng, 0, 1) == 1;
    group_say(node->group,
              "node %" PRIu64 " starts with sqlite_cache_bytes=%" PRIu64 " checkpoint_bytes=%" PRIu64
              " concurrent_bytes=%" PRIu64 " concurrent_max=%u split_bytes=%" PRIu64 " append_bytes=%" PRIu64
              " catch_up_bytes=%" PRIu64 " wal_max=%" PRIu64 " segment_bytes=%" PRIu64,
              node->id, config->sqlite_cache_bytes, config->checkpoint_bytes, config->concurrent_bytes,
              config->concurrent_max, config->split_bytes, config->append_bytes, config->catch_up_bytes,
              config->wal_max, config->segment_bytes);
}

static void count_parts(struct batch batch, struct coverage *coverage)
{
    for (uint32_t i = 0; i < batch.commands; i++) {
        struct cursor bytes = cursor_blob(&batch.command);
        struct command command;

        if (command_decode(bytes.p, cursor_left(&bytes), &command, NULL) == 0 && command.op == COMMAND_LOAD &&
            command.load.step == LOAD_RUN) {
            coverage_path(coverage, PATH_IN_PARTS);
        }
    }
}

void sizes_count(const struct group *g, const struct ledger *ledger, struct coverage *coverage)
{
    for (unsigned i = 0; i < g->count; i++) {
        coverage->paths[PATH_SPILLED] += sim_node_wal_rewrites(g->nodes[i].machine);
    }
    for (uint64_t index = 1; index <= ledger->commit; index++) {
        count_parts(ledger_batch(ledger, index), coverage);
    }
}
