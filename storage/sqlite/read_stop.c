#include "storage/sqlite/read_stop.h"

#include <assert.h>
#include <stddef.h>

static thread_local struct {
    bool (*ends)(void *ctx);
    void *ctx;
} condition;

void read_stop_begin(bool (*ends)(void *ctx), void *ctx)
{
    assert(condition.ends == NULL);
    condition.ends = ends;
    condition.ctx = ctx;
}

void read_stop_end(void)
{
    condition.ends = NULL;
}

bool read_stop_is_due(void)
{
    return condition.ends != NULL && condition.ends(condition.ctx);
}
