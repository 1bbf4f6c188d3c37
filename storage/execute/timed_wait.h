/* timed_wait: waits with a time limit on CLOCK_MONOTONIC. A wait on the wall clock would last a minute longer
 * if that clock were set back by a minute. */
#ifndef QUORATE_STORAGE_EXECUTE_TIMED_WAIT_H
#define QUORATE_STORAGE_EXECUTE_TIMED_WAIT_H

#include <pthread.h>
#include <stdint.h>
#include <time.h>

constexpr uint32_t TIMED_WAIT_NO_LIMIT = UINT32_MAX; /* as a number of milliseconds */

struct timed_wait {
    bool never;
    struct timespec at;
};

static inline struct timed_wait timed_wait_begin(unsigned ms)
{
    struct timed_wait d = {.never = ms == TIMED_WAIT_NO_LIMIT};

    clock_gettime(CLOCK_MONOTONIC, &d.at);
    long ns = d.at.tv_nsec + (long)(ms % 1000) * 1000000;
    d.at.tv_sec += (time_t)(ms / 1000) + ns / 1000000000;
    d.at.tv_nsec = ns % 1000000000;
    return d;
}

static inline bool timed_wait_is_over(const struct timed_wait *d)
{
    struct timespec now = timed_wait_begin(0).at;

    return !d->never &&
           (now.tv_sec != d->at.tv_sec ? now.tv_sec > d->at.tv_sec : now.tv_nsec >= d->at.tv_nsec);
}

/* Initializes a condition variable for timed_wait_on(). */
static inline void timed_wait_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attributes;

    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &attributes);
    pthread_condattr_destroy(&attributes);
}

/* As pthread_cond_wait(). Returns false if the deadline D has passed. */
static inline bool timed_wait_on(const struct timed_wait *d, pthread_cond_t *cond, pthread_mutex_t *lock)
{
    return (d->never ? pthread_cond_wait(cond, lock) : pthread_cond_timedwait(cond, lock, &d->at)) == 0;
}

#endif
