#include "storage/execute/gate.h"

#include <assert.h>

#include "storage/execute/timed_wait.h"

int gate_init(struct gate *g)
{
    pthread_rwlockattr_t attributes;
    int rc = pthread_rwlockattr_init(&attributes);

    if (rc != 0) {
        return rc;
    }
    /* By default, readers can starve a thread that waits for exclusive access. */
    rc = pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    if (rc == 0) {
        rc = pthread_rwlock_init(&g->lock, &attributes);
    }
    pthread_rwlockattr_destroy(&attributes);
    if (rc == 0) {
        pthread_mutex_init(&g->entrance, NULL);
        g->is_long = false;
    }
    return rc;
}

void gate_close(struct gate *g)
{
    pthread_mutex_destroy(&g->entrance);
    pthread_rwlock_destroy(&g->lock);
}

void gate_lock_shared(struct gate *g)
{
    int rc = pthread_rwlock_rdlock(&g->lock);
    assert(rc == 0);
}

void gate_lock_exclusive(struct gate *g)
{
    int rc = pthread_rwlock_wrlock(&g->lock);
    assert(rc == 0);
}

/* Polls, because pthread_rwlock_timedwrlock() uses the wall clock. */
bool gate_lock_exclusive_within(struct gate *g, unsigned wait_ms)
{
    const struct timed_wait until = timed_wait_begin(wait_ms);
    const struct timespec pause = {.tv_nsec = 200000};

    if (until.never) {
        gate_lock_exclusive(g);
        return true;
    }
    while (pthread_rwlock_trywrlock(&g->lock) != 0) {
        if (timed_wait_is_over(&until)) {
            return false;
        }
        nanosleep(&pause, NULL);
    }
    return true;
}

void gate_unlock(struct gate *g)
{
    int rc = pthread_rwlock_unlock(&g->lock);
    assert(rc == 0);
}

void gate_lock_for_long(struct gate *g)
{
    pthread_mutex_lock(&g->entrance);
    assert(!g->is_long);
    g->is_long = true;
    pthread_mutex_unlock(&g->entrance);
    gate_lock_shared(g);
}

void gate_unlock_after_long(struct gate *g)
{
    gate_unlock(g);
    pthread_mutex_lock(&g->entrance);
    g->is_long = false;
    pthread_mutex_unlock(&g->entrance);
}

bool gate_is_held_for_long(struct gate *g)
{
    return atomic_load(&g->is_long);
}

bool gate_lock_exclusive_unless_long(struct gate *g)
{
    pthread_mutex_lock(&g->entrance);
    bool locks = !g->is_long;
    if (locks) {
        gate_lock_exclusive(g);
    }
    pthread_mutex_unlock(&g->entrance);
    return locks;
}
