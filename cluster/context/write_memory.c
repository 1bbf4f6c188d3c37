#include "cluster/context/write_memory.h"

#include "cluster/context/fitness.h"
#include "raft_glue/member/consensus.h"

enum {
    DEFAULT_MAX = 512 * 1024 * 1024,
    /* The rest is for caches, answers, a trial beside the write, and one allocation beyond the limit. */
    SHARE = 3,
};

static uint64_t fit(uint64_t max, uint64_t memory_bytes)
{
    return memory_bytes > 0 && memory_bytes / SHARE < max ? memory_bytes / SHARE : max;
}

uint64_t write_memory_max(const struct context *c, bool by_option)
{
    const struct fitness *f = c->fitness;
    uint64_t option = c->config->write_memory_max;

    if (by_option && option > 0) {
        return option;
    }
    uint64_t max = fit(DEFAULT_MAX, c->config->memory_bytes);
    for (size_t i = 0; i < PEERS_MAX; i++) {
        uint64_t id = f->slots.id[i], bytes = f->members[i].memory_bytes;

        if (id != 0 && fit(max, bytes) < max && consensus_is_voter(c->consensus, id)) {
            max = fit(max, bytes);
        }
    }
    return option > max ? option : max;
}
