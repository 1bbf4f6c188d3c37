/* loop_queue: the way into the loop from other threads: a queue and one coalesced wake-up.
 * It does not know what is asked.
 *
 * Threads: loop_queue_push() from any thread; everything else on the loop's. */
#ifndef QUORATE_ENV_LOOP_QUEUE_H
#define QUORATE_ENV_LOOP_QUEUE_H

#include <pthread.h>
#include <uv.h>

#include "base/error.h"
#include "base/list.h"

/* Embedded by the caller. ENTER runs on the loop, once. */
struct loop_queue_item {
    void (*enter)(struct loop_queue_item *visit);
    struct list link; /* private */
};

struct loop_queue {
    uv_async_t wake;
    pthread_mutex_t lock;
    struct list visits;
    bool closed;
};

int loop_queue_open(struct loop_queue *d, uv_loop_t *loop, struct error *e);
/* No visits are let in any more; those that came before it have entered. CLOSED, which may be NULL, gets the
 * handle WAKE. */
void loop_queue_close(struct loop_queue *d, uv_close_cb closed);
/* After that, when no thread pushes any more. */
void loop_queue_destroy(struct loop_queue *d);
/* False if the queue is closed. */
bool loop_queue_push(struct loop_queue *d, struct loop_queue_item *visit);

#endif
