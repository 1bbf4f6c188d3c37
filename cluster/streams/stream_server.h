/* stream_server: the leader's side of requests that have an open transaction, from this node or another. It
 * runs each request once: a repeat waits for the attempt in progress, or gets the last answer of its stream
 * again.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_STREAM_SERVER_H
#define QUORATE_CLUSTER_STREAMS_STREAM_SERVER_H

#include "cluster/attempts/stream_request_body.h"

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct stream_server {
    struct context *context;

    /* Private. */
    struct list running, answered;    /* ANSWERED: the oldest first */
    struct list by_id[UINT8_MAX + 1]; /* the items of both lists, by the first byte of the stream id */
    unsigned runs, answers;           /* the lengths of RUNNING and ANSWERED */
    size_t answer_bytes;              /* the memory of the answers in ANSWERED */
    const char *broken;               /* see transitions.h */
};

/* Registers the handler of RPC_STREAM. */
void stream_server_init(struct stream_server *s);
/* Waiters get no callback. S must be idle, unless the simulator has crashed the node. */
void stream_server_close(struct stream_server *s);

/* A request that waits for an answer. The caller embeds it, and keeps it until DONE or stream_server_leave().
 */
struct stream_waiter {
    /* Gets the same reply as an RPC_STREAM. May be called inside stream_server_ask(). */
    void (*done)(struct stream_waiter *, const struct rpc_reply *);
    /* Private. */
    struct list link;
    struct served *served;
};

/* BODY is an encoded request (stream_request_body.h), and is copied. */
void stream_server_ask(struct stream_server *s, struct cursor body, struct stream_waiter *waiter);
/* DONE is not called any more. A request without waiters stops waiting for the turn. */
void stream_server_leave(struct stream_waiter *waiter);
/* True from stream_server_ask() until DONE or stream_server_leave(). */
static inline bool stream_server_has_waiter(const struct stream_waiter *waiter)
{
    return waiter->served != NULL;
}
/* Frees kept answers that are old, and large ones if memory is short. Call about every 50 ms. */
void stream_server_reclaim(struct stream_server *s);
bool stream_server_idle(const struct stream_server *s);
/* As replica_check_state(). */
const char *stream_server_check_state(const struct stream_server *s);

#endif
