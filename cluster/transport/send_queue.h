/* send_queue: frames waiting to be sent, in order, packed into pieces of whole frames.
 *
 * Each frame is encoded once, straight into the piece that env_send() will be given: small ones share a piece
 * of at most SEND_QUEUE_PIECE_BYTES, a larger one has its own. */
#ifndef QUORATE_CLUSTER_TRANSPORT_SEND_QUEUE_H
#define QUORATE_CLUSTER_TRANSPORT_SEND_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#include "base/list.h"

enum { SEND_QUEUE_PIECE_BYTES = 64 * 1024 };

struct send_queue {
    struct list pieces;
    size_t bytes, max; /* queued bytes, including headers, and their limit */
};

/* MAX is in bytes. */
void send_queue_init(struct send_queue *o, size_t max);
/* Drops all frames. The queue may be used again. */
void send_queue_clear(struct send_queue *o);
/* Queues a frame. Returns false, with nothing changed, if the queue would exceed MAX or memory is short. */
bool send_queue_put(struct send_queue *o, uint8_t type, const void *body, size_t n);
/* The first piece (returned, free with free()); NULL if the queue is empty. */
uint8_t *send_queue_take(struct send_queue *o, size_t *ret_len);

#endif
