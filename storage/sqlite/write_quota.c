#include "storage/sqlite/write_quota.h"

static _Thread_local struct {
    bool on, passed;
    uint64_t max, written;
    bool (*ends)(void *ctx);
    void *ctx;
} quota;

void write_quota_begin(uint64_t max, bool (*ends)(void *ctx), void *ctx)
{
    quota.on = true;
    quota.passed = false;
    quota.max = max;
    quota.written = 0;
    quota.ends = ends;
    quota.ctx = ctx;
}

bool write_quota_take(uint64_t n)
{
    if (!quota.on) {
        return true;
    }
    if (quota.ends(quota.ctx)) {
        return false;
    }
    if (n > quota.max - quota.written) {
        quota.passed = true;
        return false;
    }
    quota.written += n;
    return true;
}

bool write_quota_end(uint64_t *ret_bytes)
{
    quota.on = false;
    *ret_bytes = quota.written;
    return quota.passed;
}
