/* loop_queue: passes callbacks from other threads to the loop, with a queue and one coalesced wake-up.
 *
 * Threads: loop_queue_push() from any thread; everything else on the loop's. */
#ifndef QUORATE_ENV_LOOP_QUEUE_H
#define QUORATE_ENV_LOOP_QUEUE_H

#include <pthread.h>
#include <uv.h>

#include "base/error.h"
#include "base/list.h"

/* A queued callback, which the caller embeds. ENTER runs on the loop, once. */
struct loop_queue_item {
    void (*enter)(struct loop_queue_item *visit);
    struct list link; /* private: entry in the queue */
};

struct loop_queue {
    uv_async_t wake;
    pthread_mutex_t sending; /* held to use WAKE, or to set CLOSED; taken before LOCK */
    pthread_mutex_t lock;    /* guards VISITS */
    struct list visits;
    bool closed;
};

[[nodiscard]] int loop_queue_open(struct loop_queue *d, uv_loop_t *loop, struct error *e);
/* Closes the queue: refuses further callbacks, and runs those that are queued. CLOSED, which may be NULL, is
 * called when the queue's libuv async handle has closed. */
void loop_queue_close(struct loop_queue *d, uv_close_cb closed);
/* Frees the resources of the queue. Call it after loop_queue_close(), when no thread calls loop_queue_push()
 * any more. */
void loop_queue_destroy(struct loop_queue *d);
/* Queues VISIT to run on the loop. Returns false if the queue is closed. */
bool loop_queue_push(struct loop_queue *d, struct loop_queue_item *visit);

#endif
