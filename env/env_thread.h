/* env_thread: one queue served by threads of its own, and one coalesced wake-up that brings what is finished
 * back to the loop. It does not know what the items are: they are list links inside the user's objects.
 *
 * Waking an idle thread costs some 50 us, so each direction wakes as seldom as it can: a submit signals only
 * if a thread sleeps, and a finished item sends uv_async only if the loop has taken everything finished
 * before it. What the loop finds is handed over in one go. The threads of a pool take items one by one, and
 * fall asleep between two that come from different requests; so they are woken once for all that the loop
 * submits before it waits for events again, by thread_wake_pool(), or for THREAD_GATHERED_MAX of them. An
 * answer reaches its client only after that wait anyway.
 *
 *     loop:   thread_submit() ... done()          one thread:  serve() gets all that waits, in order
 *     thread: serve() -> thread_finish()          a pool:      serve() gets one item at a time
 *
 * A pool has one more thread for brief items. It takes one when all others are at something long. What turns
 * out to be long goes back by thread_again(), and only the others take it then. */
#ifndef QUORATE_ENV_ENV_THREAD_H
#define QUORATE_ENV_ENV_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <uv.h>

#include "base/error.h"
#include "base/list.h"
#include "base/object.h"

enum {
    THREAD_POOL_MAX = 16,
    THREAD_BRIEF_MS = 100,     /* all that wait for the brief thread get so much of it together, ... */
    THREAD_BRIEF_LEAST_MS = 2, /* ... but each at least this */
    THREAD_STUCK_MS = 2,       /* no other thread has taken an item for so long: the brief one does */
    THREAD_GATHERED_MAX = 16,  /* items that a pool may get before its threads are woken */
};

/* Twice what the deepest statement needs (storage/sql/expansion.h), whatever `ulimit -s` says. */
enum { THREAD_STACK_BYTES = 8 * 1024 * 1024 };

struct thread;

struct thread_config {
    uv_loop_t *loop;  /* kept */
    const char *name; /* of the threads, at most 15 bytes; borrowed */
    unsigned pool;    /* threads, besides the one for brief items; 0: it is one thread, and no pool */
    /* On the thread. Takes every item out of TAKEN and calls thread_finish() for each as soon as it is
     * finished. BRIEF_MS: 0, or on the thread for brief items how long one may take before thread_again(). */
    void (*serve)(struct thread *, struct list *taken, unsigned brief_ms);
    /* On the loop, once for each item, in the order of thread_finish(). The item is the user's again. */
    void (*done)(struct thread *, struct list *item);
    /* On the loop, after done(), whenever nothing is in flight any more. */
    void (*settled)(void *owner);
    /* NULL unless the thread, a single one, may hang for ever. Then thread_close() leaves it if something is
     * in flight: on the thread, once for each item instead of done(), when the thread is through with them;
     */
    void (*left)(struct thread *, struct list *item);
    /* and the last thing that it does. Only then is the thread's memory the user's. */
    void (*gone)(void *owner);
    void *owner;
};

struct thread {
    OBJECT_MAGIC;
    struct thread_config config;
    uv_async_t wake;
    unsigned gathered; /* submitted to a pool since its threads were woken; loop only */
    pthread_t threads[THREAD_POOL_MAX + 1];
    unsigned started; /* threads that run */
    size_t in_flight; /* submitted and not yet done; loop only, as are the next */
    bool holds;       /* thread_hold() */
    struct list held;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t work, brief_work;
    struct list queue, finished;
    struct list lengthy; /* not for the brief thread; taken first */
    size_t waiting;      /* in QUEUE */
    unsigned idle;       /* threads that wait for work, without the brief one */
    bool brief_idle;
    uint64_t takes, stuck; /* by the other threads, so far; TAKES when they were last seen not to go on */
    bool stop;
    bool is_left; /* the loop is not there any more for the thread */
};

/* Starts a thread that runs MAIN in a known state (thread_state.h), with all signals blocked: they are the
 * program's, or the loop's. Each thread of a node begins here: libuv's pool, which the process shares, is
 * not used. Returns 0 or an errno. */
int thread_start(pthread_t *ret_thread, const char *name, void *(*main)(void *arg), void *arg);
/* A condition whose timed waits have a time of CLOCK_MONOTONIC. */
void thread_cond_init(pthread_cond_t *cond);
/* Waits on such a condition for at most MS, which is less than 1,000. */
void thread_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *lock, unsigned ms);

/* Starts the threads. On failure nothing is left behind.
 * Errors: Q_IO, Q_NOMEM when a thread or the wake-up cannot be had. */
int thread_init(struct thread *l, const struct thread_config *config, struct error *e);
/* Loop only. ITEM is kept until done(). */
void thread_submit(struct thread *l, struct list *item);
/* Loop only, before it waits: for what a pool has got since. */
void thread_wake_pool(struct thread *l);
/* Loop only, for one thread that has nothing in flight: items stay in HELD, for the caller to serve. That
 * ends when none is in flight again, or with thread_release(), which gives them to the thread. */
void thread_hold(struct thread *l);
void thread_release(struct thread *l);
/* Loop only: the caller has taken ITEM from HELD, and has served it. Calls done(). */
void thread_served(struct thread *l, struct list *item);
/* On the thread only, from serve(). */
void thread_finish(struct thread *l, struct list *item);
/* The same, on the brief thread, instead of thread_finish(). */
void thread_again(struct thread *l, struct list *item);
/* Joins the threads, which finish what they have, but done() comes no more; one that can be left is left
 * instead, unless nothing is in flight. CLOSED gets a handle later whose DATA is the owner; the memory is the
 * user's then, unless the thread was left. */
void thread_close(struct thread *l, uv_close_cb closed);
/* True while a thread of this process that thread_close() has left still runs. */
bool thread_any_left(void);

#endif
