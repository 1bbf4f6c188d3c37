#include "cluster/context/write_memory.h"

#include "cluster/context/fitness.h"

/* The rest is for caches, responses, a trial beside the write, and one allocation beyond the limit. */
enum { SHARE = 3 };

static_assert(MEMBER_MEMORY_AMPLE / SHARE == 512 * 1024 * 1024, "the default of write-memory-max");

uint64_t write_memory_max(const struct context *c, bool by_option)
{
    uint64_t option = c->config->write_memory_max;

    if (by_option && option > 0) {
        return option;
    }
    uint64_t max = member_memory_least(&c->fitness->memory) / SHARE;
    return option > max ? option : max;
}
