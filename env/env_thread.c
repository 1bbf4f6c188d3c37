#include "env/env_thread.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/race_detector.h"
#include "base/stack.h"
#include "env/thread_state.h"

enum { THREAD_MAGIC = 0x1a7e0001 };

/* The number of threads that still run after thread_close() has abandoned them instead of joining them. */
static atomic_uint left_threads;

/* Blocks the pool's extra thread for short work items until items are queued and the regular threads have
 * stopped taking them. While those make progress, one more thread would only take CPU time from them. The
 * caller holds the lock. */
static void wait_until_stuck(struct thread *l)
{
    while (!l->stop && (list_empty(&l->queue) || l->takes != l->stuck)) {
        if (list_empty(&l->queue)) {
            l->brief_idle = true;
            pthread_cond_wait(&l->brief_work, &l->lock);
            l->brief_idle = false;
        } else {
            l->stuck = l->takes;
            thread_cond_wait_ms(&l->brief_work, &l->lock, THREAD_STUCK_MS);
        }
    }
}

/* Waits until this thread has work or must stop. The caller holds the lock. */
static void wait_for_work(struct thread *l, bool brief)
{
    if (brief) {
        wait_until_stuck(l);
        return;
    }
    while (list_empty(&l->queue) && list_empty(&l->lengthy) && !l->stop) {
        l->idle++;
        pthread_cond_wait(&l->work, &l->lock);
        l->idle--;
    }
    l->takes++;
}

/* Wakes the thread for short items if it is idle and items wait. The caller holds the lock. */
static void wake_brief(struct thread *l)
{
    if (l->brief_idle && !list_empty(&l->queue)) {
        pthread_cond_signal(&l->brief_work);
    }
}

/* Waits for work, and moves it to TAKEN. Returns false if the thread is to stop and no work is left. */
static bool env_thread_take(struct thread *l, bool brief, struct list *taken, unsigned *ret_brief_ms)
{
    list_init(taken);
    pthread_mutex_lock(&l->lock);
    wait_for_work(l, brief);
    unsigned share = (unsigned)(THREAD_BRIEF_MS / (l->waiting > 0 ? l->waiting : 1));
    if (share < THREAD_BRIEF_LEAST_MS) {
        share = THREAD_BRIEF_LEAST_MS;
    }
    *ret_brief_ms = brief ? share : 0;
    if (l->config.pool == 0) {
        list_take(taken, &l->queue);
        l->waiting = 0;
    } else if (!brief && !list_empty(&l->lengthy)) {
        list_push(taken, list_pop(&l->lengthy));
    } else if (!list_empty(&l->queue)) {
        list_push(taken, list_pop(&l->queue));
        l->waiting--;
    }
    if (l->idle == 0) {
        wake_brief(l);
    }
    pthread_mutex_unlock(&l->lock);
    return !list_empty(taken);
}

static void destroy(struct thread *l)
{
    pthread_cond_destroy(&l->work);
    pthread_cond_destroy(&l->brief_work);
    pthread_mutex_destroy(&l->lock);
    l->magic = 0;
}

/* Cleans up at the end of a thread that thread_close() has abandoned instead of joining it. No other thread
 * refers to its work items any more. */
static void go(struct thread *l)
{
    struct list *item;

    while ((item = list_pop(&l->finished)) != NULL) {
        l->config.left(l, item);
    }
    destroy(l);
    l->config.gone(l->config.owner);
    atomic_fetch_sub(&left_threads, 1);
}

static void serve_all(struct thread *l, bool brief)
{
    struct list taken;
    unsigned brief_ms;

    while (env_thread_take(l, brief, &taken, &brief_ms)) {
        l->config.serve(l, &taken, brief_ms);
        assert(list_empty(&taken));
    }
}

static void *brief_main(void *arg)
{
    serve_all(CAST(struct thread, arg, THREAD_MAGIC), true);
    return NULL;
}

static void *thread_main(void *arg)
{
    struct thread *l = CAST(struct thread, arg, THREAD_MAGIC);

    serve_all(l, false);
    if (l->is_left) {
        go(l);
    }
    return NULL;
}

static void on_wake(uv_async_t *wake)
{
    struct thread *l = CAST(struct thread, wake->data, THREAD_MAGIC);
    struct list finished, *item;

    pthread_mutex_lock(&l->lock);
    list_take(&finished, &l->finished);
    pthread_mutex_unlock(&l->lock);

    while ((item = list_pop(&finished)) != NULL) {
        l->in_flight--;
        l->config.done(l, item);
    }
    if (l->in_flight == 0) {
        l->config.settled(l->config.owner);
    }
}

void thread_wake_pool(struct thread *l)
{
    size_t wanted;

    if (l->gathered == 0) {
        return;
    }
    l->gathered = 0;
    pthread_mutex_lock(&l->lock);
    wanted = l->waiting < l->idle ? l->waiting : l->idle;
    if (l->idle == 0) {
        wake_brief(l);
    }
    pthread_mutex_unlock(&l->lock);
    while (wanted-- > 0) {
        pthread_cond_signal(&l->work);
    }
}

static void join(struct thread *l)
{
    pthread_mutex_lock(&l->lock);
    l->stop = true;
    pthread_cond_broadcast(&l->work);
    pthread_cond_broadcast(&l->brief_work);
    pthread_mutex_unlock(&l->lock);
    while (l->started > 0) {
        pthread_join(l->threads[--l->started], NULL);
    }
}

struct start {
    void *(*main)(void *arg);
    void *arg;
};

static void *env_thread_begin(void *arg)
{
    struct start start = *(struct start *)arg;

    free(arg);
    thread_state_reset();
    void *result = start.main(start.arg);
    race_detector_resume(); /* thread_state_reset() has paused it */
    return result;
}

int thread_start(pthread_t *ret_thread, const char *name, void *(*main)(void *arg), void *arg)
{
    struct start *start = malloc(sizeof *start);
    pthread_attr_t attributes;
    sigset_t all, before;
    int rc;

    if (start == NULL) {
        return ENOMEM;
    }
    *start = (struct start){main, arg};
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, THREAD_STACK_BYTES);
    sigfillset(&all);
    /* Block all signals during pthread_create(), because the new thread inherits the signal mask. */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    rc = pthread_create(ret_thread, &attributes, env_thread_begin, start);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
    if (rc == 0) {
        pthread_setname_np(*ret_thread, name);
    } else {
        free(start);
    }
    return rc;
}

void thread_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t clock;

    pthread_condattr_init(&clock);
    pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &clock);
    pthread_condattr_destroy(&clock);
}

void thread_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *lock, unsigned ms)
{
    struct timespec until;

    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += ms * 1000000L;
    until.tv_sec += until.tv_nsec / 1000000000L;
    until.tv_nsec %= 1000000000L;
    pthread_cond_timedwait(cond, lock, &until);
}

/* Starts L's threads. A pool gets one extra thread, which runs only short work items. */
static int start_threads(struct thread *l)
{
    unsigned pool = l->config.pool;
    int rc = 0;

    while (rc == 0 && l->started < pool + 1) {
        rc = thread_start(&l->threads[l->started], l->config.name,
                          pool > 0 && l->started == pool ? brief_main : thread_main, l);
        l->started += rc == 0;
    }
    return rc;
}

int thread_init(struct thread *l, const struct thread_config *config, struct error *e)
{
    assert(config->pool <= THREAD_POOL_MAX);
    *l = (struct thread){.magic = THREAD_MAGIC, .config = *config, .stuck = UINT64_MAX};
    list_init(&l->queue);
    list_init(&l->finished);
    list_init(&l->lengthy);
    list_init(&l->held);
    pthread_mutex_init(&l->lock, NULL);
    pthread_cond_init(&l->work, NULL);
    thread_cond_init(&l->brief_work);

    int rc = start_threads(l), rv = 0;
    if (rc != 0) {
        rv = error_errno(e, rc, "cannot start a thread for %s", config->name);
    } else if ((rc = uv_async_init(config->loop, &l->wake, on_wake)) != 0) {
        rv = error_errno(e, -rc, "cannot make a wake-up for %s", config->name);
    }
    if (rv != 0) {
        join(l);
        destroy(l);
    }
    l->wake.data = l;
    return rv;
}

static void queue_item(struct thread *l, struct list *item)
{
    bool sleeper;

    pthread_mutex_lock(&l->lock);
    list_push(&l->queue, item);
    l->waiting++;
    sleeper = l->idle > 0;
    pthread_mutex_unlock(&l->lock);
    if (l->config.pool > 0) {
        if (++l->gathered >= THREAD_GATHERED_MAX) {
            thread_wake_pool(l);
        }
    } else if (sleeper) {
        pthread_cond_signal(&l->work);
    }
}

void thread_submit(struct thread *l, struct list *item)
{
    l->in_flight++;
    if (l->holds) {
        list_push(&l->held, item);
    } else {
        queue_item(l, item);
    }
}

void thread_hold(struct thread *l)
{
    assert(l->in_flight == 0);
    l->holds = true;
}

void thread_release(struct thread *l)
{
    l->holds = false;
    while (!list_empty(&l->held)) {
        queue_item(l, list_pop(&l->held));
    }
}

void thread_served(struct thread *l, struct list *item)
{
    l->holds = --l->in_flight > 0 && l->holds;
    l->config.done(l, item);
    if (l->in_flight == 0) {
        l->config.settled(l->config.owner);
    }
}

void thread_again(struct thread *l, struct list *item)
{
    pthread_mutex_lock(&l->lock);
    list_push(&l->lengthy, item);
    pthread_cond_signal(&l->work);
    pthread_mutex_unlock(&l->lock);
}

void thread_finish(struct thread *l, struct list *item)
{
    bool first;

    pthread_mutex_lock(&l->lock);
    first = list_empty(&l->finished) && !l->is_left;
    list_push(&l->finished, item);
    if (first && l->config.left != NULL) {
        /* Wake the loop before unlocking, because thread_close() may close the async handle without joining
         * this thread. */
        uv_async_send(&l->wake);
        first = false;
    }
    pthread_mutex_unlock(&l->lock);
    if (first) {
        uv_async_send(&l->wake);
    }
}

static void env_thread_leave(struct thread *l)
{
    atomic_fetch_add(&left_threads, 1);
    pthread_detach(l->threads[0]);
    pthread_mutex_lock(&l->lock);
    l->stop = l->is_left = true;
    pthread_cond_broadcast(&l->work);
    pthread_mutex_unlock(&l->lock);
}

bool thread_any_left(void)
{
    return atomic_load(&left_threads) > 0;
}

void thread_close(struct thread *l, uv_close_cb closed)
{
    assert(l->magic == THREAD_MAGIC);
    if (l->in_flight == 0 || l->config.left == NULL) {
        /* Join the threads before closing the async handle, which thread_finish() may be about to use. */
        join(l);
        destroy(l);
    } else {
        env_thread_leave(l);
    }
    l->wake.data = l->config.owner;
    uv_close((uv_handle_t *)&l->wake, closed);
}
