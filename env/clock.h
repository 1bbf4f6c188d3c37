/* clock: the clocks of the operating system, for code that has no struct env and is not simulated. */
#ifndef QUORATE_ENV_CLOCK_H
#define QUORATE_ENV_CLOCK_H

#include <errno.h>
#include <stdint.h>
#include <time.h>

/* Returns 0 if CLOCK cannot be read, such as the CPU clock of a thread that has ended. */
static inline uint64_t clock_read_us(clockid_t clock)
{
    struct timespec now = {0};

    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static inline uint64_t clock_us(void)
{
    return clock_read_us(CLOCK_MONOTONIC);
}

static inline uint64_t clock_ms(void)
{
    return clock_us() / 1000;
}

/* Unix time. */
static inline uint64_t clock_wall_ms(void)
{
    return clock_read_us(CLOCK_REALTIME) / 1000;
}

static inline void clock_pause(uint64_t ms)
{
    struct timespec left = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};

    while (clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR) {
    }
}

#endif
