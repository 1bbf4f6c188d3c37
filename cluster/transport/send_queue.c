#include "cluster/transport/send_queue.h"

#include <assert.h>
#include <stdlib.h>

#include "cluster/transport/frame.h"

struct piece {
    struct list link;
    struct buf bytes;
};

void send_queue_init(struct send_queue *o, size_t max)
{
    *o = (struct send_queue){.max = max};
    list_init(&o->pieces);
}

void send_queue_clear(struct send_queue *o)
{
    size_t n;
    uint8_t *bytes;
    while ((bytes = send_queue_take(o, &n)) != NULL) {
        free(bytes);
    }
}

/* The piece for a frame of N bytes: the last one, if it has room, or a new one. */
static struct piece *piece_for(struct send_queue *o, size_t n)
{
    struct piece *p = CONTAINER_OF(o->pieces.prev, struct piece, link);

    if (list_empty(&o->pieces) || p->bytes.len + n > SEND_QUEUE_PIECE_BYTES) {
        p = malloc(sizeof *p);
        if (p != NULL) {
            buf_init(&p->bytes, n > SEND_QUEUE_PIECE_BYTES ? n : SEND_QUEUE_PIECE_BYTES);
            list_push(&o->pieces, &p->link);
        }
    }
    return p;
}

bool send_queue_put(struct send_queue *o, uint8_t type, const void *body, size_t n)
{
    size_t len = FRAME_HEADER_BYTES + n;

    if (len > o->max || o->bytes > o->max - len) {
        return false;
    }
    struct piece *p = piece_for(o, len);
    uint8_t *to = p != NULL ? buf_reserve(&p->bytes, len) : NULL;
    if (to != NULL) {
        frame_write(to, type, 0, body, n);
        p->bytes.len += len;
        o->bytes += len;
    } else if (p != NULL && p->bytes.len == 0) {
        list_remove(&p->link);
        free(p);
    } else if (p != NULL) {
        p->bytes.failed = Q_OK; /* there may be memory the next time */
    }
    return to != NULL;
}

uint8_t *send_queue_take(struct send_queue *o, size_t *ret_len)
{
    struct list *link = list_pop(&o->pieces);

    if (link == NULL) {
        return NULL;
    }
    struct piece *p = CONTAINER_OF(link, struct piece, link);
    uint8_t *bytes = buf_detach(&p->bytes, ret_len);
    assert(o->bytes >= *ret_len);
    o->bytes -= *ret_len;
    free(p);
    return bytes;
}
