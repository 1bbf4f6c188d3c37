/* loop_runner: runs the loop, and between two of its turns the short work of threads that sleep.
 *
 * A statement takes less time than waking its thread and being woken by it. So while the node has little to
 * do, the loop's own thread serves the item itself. It cannot know how long that takes: a page may be on a
 * slow disk. Then a spare thread runs the loop until the item is finished, so Raft and the clients wait for
 * at most twice LOOP_RUNNER_LOOK_MS.
 *
 *     own thread:    AT_LOOP ──> AT_WORK ──> AT_LOOP ──> AT_WORK ............ ASKS ... AT_LOOP
 *     spare thread:       looks       looks       looks       looks: REPLACED, runs the loop ──'
 *
 * One thread at a time runs the loop, and the items of one queue are served one at a time, in their order.
 *
 * Threads: loop only. */
#ifndef QUORATE_ENV_LOOP_RUNNER_H
#define QUORATE_ENV_LOOP_RUNNER_H

#include <stdatomic.h>

#include "env/env_thread.h"

enum {
    LOOP_RUNNER_QUEUES = 2,
    LOOP_RUNNER_LOOK_MS = 4,
    LOOP_RUNNER_SHORT_US = 400, /* an item that takes longer should have gone to its thread */
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct loop_runner {
    uv_loop_t *loop;
    struct thread *queues[LOOP_RUNNER_QUEUES]; /* each has one thread, which is never left */
    void (*serve)(struct list *item);          /* does its work */
    void (*before_work)(void *owner);
    void *owner;
    _Atomic pthread_t *at_loop; /* gets the thread that must not wait, as it may be running the loop */

    /* Private. */
    bool runs;
    pthread_t spare;
    bool is_busy; /* one processor would hardly be enough for the loop and the queues */
    uint64_t measured_us, cpu_us;
    uint64_t pauses_until_us;
    struct thread *serves;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    enum { RUNNER_AT_LOOP, RUNNER_AT_WORK, RUNNER_REPLACED, RUNNER_ASKS, RUNNER_ENDED } state;
    uint64_t items; /* that the own thread has begun */
    bool spare_sleeps;
};

/* Starts the spare thread. If there is none, all items go to their threads. */
void loop_runner_start(struct loop_runner *r);
/* After that, as uv_run() with UV_RUN_DEFAULT. It ends the spare thread. */
void loop_runner_run(struct loop_runner *r);
/* In place of thread_submit(), for its queues. Only an item that IS_URGENT may be served by the loop's
 * thread. */
void loop_runner_submit(struct loop_runner *r, struct thread *queue, struct list *item, bool is_urgent);
/* Before the loop waits for events. */
void loop_runner_before_wait(struct loop_runner *r);

#endif
