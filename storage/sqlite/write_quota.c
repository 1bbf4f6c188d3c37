#include "storage/sqlite/write_quota.h"

#include <assert.h>

static thread_local struct {
    bool is_on, is_exceeded;
    uint64_t max, written;
    bool (*ends)(void *ctx);
    void *ctx;
} quota;

void write_quota_begin(uint64_t max, bool (*ends)(void *ctx), void *ctx)
{
    assert(!quota.is_on);
    quota.is_on = true;
    quota.is_exceeded = false;
    quota.max = max;
    quota.written = 0;
    quota.ends = ends;
    quota.ctx = ctx;
}

bool write_quota_take(uint64_t n)
{
    if (!quota.is_on) {
        return true;
    }
    if (quota.ends(quota.ctx)) {
        return false;
    }
    if (n > quota.max - quota.written) {
        quota.is_exceeded = true;
        return false;
    }
    quota.written += n;
    return true;
}

bool write_quota_end(uint64_t *ret_bytes)
{
    assert(quota.is_on);
    quota.is_on = false;
    *ret_bytes = quota.written;
    return quota.is_exceeded;
}
