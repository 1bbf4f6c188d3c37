/* deadline: times for waits of threads, by CLOCK_MONOTONIC. A wait by the wall clock lasts a minute longer if
 * that clock is set back by a minute. */
#ifndef QUORATE_STORAGE_ENGINE_DEADLINE_H
#define QUORATE_STORAGE_ENGINE_DEADLINE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#define DEADLINE_NEVER UINT32_MAX /* as a number of milliseconds */

struct deadline {
    bool never;
    struct timespec at;
};

static inline struct deadline deadline_after(unsigned ms)
{
    struct deadline d = {.never = ms == DEADLINE_NEVER};

    clock_gettime(CLOCK_MONOTONIC, &d.at);
    long ns = d.at.tv_nsec + (long)(ms % 1000) * 1000000;
    d.at.tv_sec += (time_t)(ms / 1000) + ns / 1000000000;
    d.at.tv_nsec = ns % 1000000000;
    return d;
}

static inline bool deadline_has_passed(const struct deadline *d)
{
    struct timespec now = deadline_after(0).at;

    return !d->never &&
           (now.tv_sec != d->at.tv_sec ? now.tv_sec > d->at.tv_sec : now.tv_nsec >= d->at.tv_nsec);
}

/* A condition for deadline_wait(). */
static inline void deadline_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attributes;

    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &attributes);
    pthread_condattr_destroy(&attributes);
}

/* As pthread_cond_wait(). False: D has passed. */
static inline bool deadline_wait(const struct deadline *d, pthread_cond_t *cond, pthread_mutex_t *lock)
{
    return (d->never ? pthread_cond_wait(cond, lock) : pthread_cond_timedwait(cond, lock, &d->at)) == 0;
}

#endif
