/* env_thread: a queue that its own threads serve, and one coalesced wake-up that returns finished items to
 * the loop. Items are list links inside the caller's objects.
 *
 * Waking an idle thread costs about 50 us, so both directions wake as rarely as possible. A submit signals
 * only if a thread sleeps. A finished item sends uv_async only if the loop has taken all earlier finished
 * items, and the loop takes them all at once. The threads of a pool take items one by one, and would fall
 * asleep between items of different requests. So they are woken once for all items: by thread_wake_pool()
 * before the loop waits for events, or after THREAD_GATHERED_MAX items. Waking them this late costs little,
 * because the loop could not send an item's result to a client before it waits for events.
 *
 *     loop:   thread_submit() ... done()          one thread:  serve() gets all that waits, in order
 *     thread: serve() -> thread_finish()          a pool:      serve() gets one item at a time
 *
 * A pool has one extra thread for short items, the brief thread. It takes an item when all other threads are
 * busy with long ones. thread_again() requeues an item that turns out to be long, for the other threads
 * only. */
#ifndef QUORATE_ENV_ENV_THREAD_H
#define QUORATE_ENV_ENV_THREAD_H

#include <pthread.h>
#include <stddef.h>
#include <uv.h>

#include "base/error.h"
#include "base/list.h"
#include "base/object.h"

enum {
    THREAD_POOL_MAX = 16,
    /* A pool has an extra thread for short work items, so that they need not wait behind long ones. An item's
     * time limit on that thread is THREAD_BRIEF_MS divided by the number of waiting items; a slower item is
     * requeued for the regular threads. */
    THREAD_BRIEF_MS = 100,
    /* A work item may run at least this long on the pool's extra thread for short items. */
    THREAD_BRIEF_LEAST_MS = 2,
    /* If a pool's regular threads take no queued item for this long, its extra thread begins to take
     * items. */
    THREAD_STUCK_MS = 2,
    /* A pool's threads are woken at the latest when this many work items have been submitted. */
    THREAD_GATHERED_MAX = 16,
};

struct thread;

struct thread_config {
    /* The event loop to which finished work items return. It must outlive the struct thread. */
    uv_loop_t *loop;
    const char *name; /* the threads' name, at most 15 bytes; borrowed */
    /* The pool's size, without its extra thread for short items; 0 means a single thread and no pool. */
    unsigned pool;
    /* Runs on a worker thread. Removes every item from TAKEN, and calls thread_finish() for each as soon as
     * it is finished. If BRIEF_MS is not 0, it is a time limit: pass an item that needs longer to
     * thread_again() instead. */
    void (*serve)(struct thread *, struct list *taken, unsigned brief_ms);
    /* Called on the loop, once for each item, in the order of thread_finish(). The caller owns ITEM again. */
    void (*done)(struct thread *, struct list *item);
    /* Called on the event loop, after the callback done(), whenever all submitted work items have
     * finished. */
    void (*settled)(void *owner);
    /* Set this callback only if the queue has one worker thread, not a pool, and that thread may hang
     * forever. thread_close() does not join such a thread if items are in flight, but abandons it. The thread
     * then passes each finished item to this callback instead of done(). */
    void (*left)(struct thread *, struct list *item);
    /* The last callback of a thread that thread_close() has abandoned instead of joining it. Only then may
     * the owner free the struct thread. */
    void (*gone)(void *owner);
    void *owner;
};

struct thread {
    OBJECT_MAGIC;
    struct thread_config config;
    uv_async_t wake;
    /* The number of work items submitted since the pool's threads were last woken. Event loop only. */
    unsigned gathered;
    pthread_t threads[THREAD_POOL_MAX + 1];
    unsigned started; /* number of running worker threads */
    /* The number of items that are submitted and not yet done. Only the loop's thread uses this field and the
     * next two. */
    size_t in_flight;
    /* True while submitted items are set aside for the loop's thread to run; see thread_hold(). */
    bool holds;
    struct list held;

    pthread_mutex_t lock; /* this mutex guards the remaining fields */
    pthread_cond_t work, brief_work;
    struct list queue, finished;
    /* Items that took too long on the thread for short items. The regular threads take these first. */
    struct list lengthy;
    size_t waiting; /* number of work items that wait in QUEUE for a thread */
    unsigned idle;  /* This many of the regular worker threads are waiting for work. */
    bool brief_idle;
    /* `takes` counts the items that the pool's regular threads have taken. The thread for short items saves
     * that count in `stuck`, to see later whether they have made progress. */
    uint64_t takes, stuck;
    bool stop;
    bool is_left; /* true if thread_close() has left the thread running instead of joining it */
};

/* Starts a thread that runs MAIN in a known state (thread_state.h), with all signals blocked, so that it
 * receives none of the program's signals. Each thread of a node is started here; the node does not use
 * libuv's pool, which the process shares. Returns 0 or an errno. */
int thread_start(pthread_t *ret_thread, const char *name, void *(*main)(void *arg), void *arg);
/* Initializes COND so that its timed waits use CLOCK_MONOTONIC. */
void thread_cond_init(pthread_cond_t *cond);
/* Waits on a COND of thread_cond_init() for at most MS, which must be less than 1,000. */
void thread_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *lock, unsigned ms);

/* Initializes the work queue L, and starts its worker threads. A failure needs no cleanup. Errors: Q_IO or
 * Q_NOMEM if a thread or the wake-up handle cannot be created. */
[[nodiscard]] int thread_init(struct thread *l, const struct thread_config *config, struct error *e);
/* Queues ITEM for a worker thread. ITEM must stay valid until done() is called for it. Loop only. */
void thread_submit(struct thread *l, struct list *item);
/* Wakes a pool's threads for the items submitted since the last wake-up. The loop calls it before it
 * waits. */
void thread_wake_pool(struct thread *l);
/* Diverts submitted items to the list l->held, so that the caller can run them itself. This lasts until all
 * of them are done, or until thread_release() passes the items to the worker thread. Call it on the loop, and
 * only if L has no item in flight. */
void thread_hold(struct thread *l);
void thread_release(struct thread *l);
/* Completes a work item that the event loop's thread has run itself instead of a worker thread (see
 * thread_hold()), and calls done() for it. Event loop only. */
void thread_served(struct thread *l, struct list *item);
/* Passes the finished work item ITEM back to the event loop. Call it only on a worker thread, from the
 * callback serve(). */
void thread_finish(struct thread *l, struct list *item);
/* Requeues ITEM for the pool's regular threads. The thread for short items calls this instead of
 * thread_finish() if ITEM exceeds its time limit. */
void thread_again(struct thread *l, struct list *item);
/* Joins the threads, which first finish their items; done() is not called any more. If items are in flight
 * and the config has the callback left(), the thread is abandoned instead. CLOSED is called later, with a
 * libuv handle whose `data` is the owner. The owner may then free L, unless the thread was abandoned. */
void thread_close(struct thread *l, uv_close_cb closed);
/* True while a thread that thread_close() has abandoned still runs in this process. */
bool thread_any_left(void);

#endif
