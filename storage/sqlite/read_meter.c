#include "storage/sqlite/read_meter.h"

#include <assert.h>
#include <stdatomic.h>
#include <stddef.h>

static thread_local struct {
    void (*count)(void *ctx, uint64_t bytes);
    void *ctx;
} meter;

void read_meter_begin(void (*count)(void *ctx, uint64_t bytes), void *ctx)
{
    assert(meter.count == NULL);
    meter.count = count;
    meter.ctx = ctx;
}

static void add_to_sum(void *sum, uint64_t bytes)
{
    atomic_fetch_add((_Atomic uint64_t *)sum, bytes);
}

void read_meter_begin_sum(_Atomic uint64_t *sum)
{
    read_meter_begin(add_to_sum, (void *)sum);
}

void read_meter_end(void)
{
    meter.count = NULL;
}

void read_meter_count(uint64_t bytes)
{
    if (meter.count != NULL) {
        meter.count(meter.ctx, bytes);
    }
}
