/* stream_server: the leader's side of requests that have an open transaction, from this node or another. It
 * runs each once: a repeat waits for the attempt that is under way, or gets the last answer of its stream
 * again.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_STREAM_SERVER_H
#define QUORATE_CLUSTER_STREAMS_STREAM_SERVER_H

#include "cluster/streams/stream_request_body.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct stream_server {
    struct context *context;

    /* Private. */
    struct list running, answered;    /* ANSWERED: the oldest first */
    struct list by_id[UINT8_MAX + 1]; /* both, by the first byte of the id of their stream */
    unsigned runs, answers;
    size_t answer_bytes;
};

/* Answers RPC_STREAM from now on. */
void stream_server_init(struct stream_server *s);
/* Those that wait get no callback. Idle, or the world has crashed. */
void stream_server_close(struct stream_server *s);

/* A request that waits for an answer. The caller embeds it, and keeps it until DONE or stream_server_leave().
 */
struct stream_waiter {
    /* As of an RPC_STREAM. It may come inside stream_server_ask(). */
    void (*done)(struct stream_waiter *, const struct rpc_reply *);
    /* Private. */
    struct list link;
    struct served *served;
};

/* ORDER: its bytes (stream_request_body.h); copied. */
void stream_server_ask(struct stream_server *s, struct cursor order, struct stream_waiter *waiter);
/* DONE does not come any more. A request whose client has left does not go on waiting for the turn. */
void stream_server_leave(struct stream_waiter *waiter);
bool stream_server_idle(const struct stream_server *s);

#endif
