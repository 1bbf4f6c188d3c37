/* loop_runner: runs the loop, and between its turns runs short work items instead of waking their threads.
 *
 * A statement takes less time than waking its thread and being woken by it. So while the load is low, the
 * loop's own thread serves the item itself. The item may still be slow, for example if it reads a slow disk.
 * Then a spare thread runs the loop until the item is finished, so Raft and the clients wait for at most
 * twice LOOP_RUNNER_LOOK_MS. An item that holds up other clients is served in this way under any load.
 *
 *     own thread:    AT_LOOP ──> AT_WORK ──> AT_LOOP ──> AT_WORK ............ ASKS ... AT_LOOP
 *     spare thread:       looks       looks       looks       looks: REPLACED, runs the loop ──'
 *
 * The spare thread looks at the shared state at intervals. If it finds the same item still running, it takes
 * over the loop (REPLACED). When the item is finished, the loop's own thread asks for the loop back (ASKS).
 * One thread at a time runs the loop, and the items of one queue are served one at a time, in their order.
 * Those of a pool have no order, so they do not wait for a slow one.
 *
 * Threads: loop only. */
#ifndef QUORATE_ENV_LOOP_RUNNER_H
#define QUORATE_ENV_LOOP_RUNNER_H

#include <stdatomic.h>

#include "base/env.h"
#include "env/env_thread.h"

enum {
    LOOP_RUNNER_QUEUES = 3,
    LOOP_RUNNER_LOOK_MS = 4,
    /* A work item that takes longer than this counts as too slow for the loop's thread. */
    LOOP_RUNNER_SHORT_US = 400,
};

/* The state for running an event loop and short work items on the same thread. The owner allocates and zeroes
 * this struct, and sets the fields that are not private. */
struct loop_runner {
    uv_loop_t *loop;
    /* The queues whose items may run on the loop's thread. thread_close() always joins their threads. */
    struct thread *queues[LOOP_RUNNER_QUEUES];
    void (*serve)(struct list *item); /* This callback runs the work item ITEM on the event loop's thread. */
    void (*before_work)(void *owner);
    void *owner;
    /* Points to a variable that the runner sets to the thread currently running the event loop. Other code
     * reads it to avoid sleeping on that thread. */
    _Atomic pthread_t *at_loop;

    /* The remaining fields are private. */
    bool runs;
    pthread_t spare;
    bool is_busy; /* true if the event loop and the worker threads together use most of one CPU */
    uint64_t measured_us, cpu_us;
    uint64_t pauses_until_us, kept_until_us;
    struct thread *serves;

    pthread_mutex_t lock; /* this mutex guards the remaining fields */
    pthread_cond_t changed;
    enum { RUNNER_AT_LOOP, RUNNER_AT_WORK, RUNNER_REPLACED, RUNNER_ASKS, RUNNER_ENDED } state;
    uint64_t items; /* counts the work items that were started on the loop's thread */
    bool spare_sleeps;
};

/* Starts the spare thread, which takes over the loop while a slow work item blocks the loop's thread. If it
 * cannot start, all items run on worker threads. */
void loop_runner_start(struct loop_runner *r);
/* Runs the loop like uv_run() with UV_RUN_DEFAULT. Call loop_runner_start() first; the thread that it starts
 * ends with the loop. */
void loop_runner_run(struct loop_runner *r);
/* Use this instead of thread_submit() for the work queues of the runner R. Only urgent WORK may run on the
 * event loop's thread. */
void loop_runner_submit(struct loop_runner *r, struct thread *queue, struct env_work *work);
/* Call this before the loop polls for events. If work items wait to run on the loop's thread, it keeps the
 * poll from blocking. */
void loop_runner_before_wait(struct loop_runner *r);

#endif
