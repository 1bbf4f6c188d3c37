#include "node/host/call_limits.h"

#include <sys/resource.h>

#include "base/cancel_flag.h"

static thread_local struct call_limits limits;

struct call_limits *call_limits(void)
{
    return &limits;
}

bool call_is_cancelled(void)
{
    return cancel_flag_is_set(limits.cancel);
}

bool call_limits_file_size(void)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur != RLIM_INFINITY;
}

struct timespec call_next_wakeup(uint64_t deadline_ms)
{
    uint64_t at = limits.cancel != NULL ? clock_ms() + CALL_LOOK_MS : deadline_ms;

    at = at < deadline_ms ? at : deadline_ms;
    /* Limit the seconds so that they fit a time_t of 32 bits. */
    at = at < INT32_MAX * UINT64_C(1000) ? at : INT32_MAX * UINT64_C(1000);
    return (struct timespec){.tv_sec = (time_t)(at / 1000), .tv_nsec = (long)(at % 1000 * 1000000)};
}
