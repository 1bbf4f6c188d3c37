/* rpc: requests from one node to another, and their replies, over the peer connections.
 *
 * Client: rpc_send() numbers a request and sends it. The call ends with the reply, or with the reason why
 * there is none. Server: a request is kept until its handler calls rpc_reply(); one that arrives twice is
 * handled once.
 *
 * Frame bodies, little-endian.
 *     Request:  u8 kind (enum rpc_kind), u64 session, u64 number, then what the kind says
 *     Reply:    u64 session, u64 number, u16 code (enum error_code), blob text, u64 index, then the result's
 *               bytes (code Q_OK)
 * The client's process draws the session, and its numbers grow: so a late reply matches no call, and the
 * server recognizes a repeated request. Log repair and snapshots have frames of their own, which begin with
 * the same head (struct rpc_head).
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_RPC_H
#define QUORATE_CLUSTER_CONTEXT_RPC_H

#include "base/buf.h"
#include "base/metrics.h"
#include "cluster/context/context.h"

enum rpc_kind {
    RPC_COMMAND = 1,           /* a command: write it into the log. Reply: its result */
    RPC_READ_LINEARIZABLE = 2, /* nothing, or to nodes with ABILITY_READ_HELP: u64 the client's term. Reply:
                                  the index of a leader that a majority confirmed */
    RPC_READ_WEAK = 3,         /* nothing. Reply: the commit index of a node that believes it leads */
    RPC_PING = 4,     /* to any node. Nothing, or u8 1, u64 after: the reply has the node's report, from
                         that event on; the first release sends none */
    RPC_TRANSFER = 5, /* u64 member: transfer leadership to it; 0: to any */
    RPC_MEMBER = 6,   /* a membership change (changes.h) */
    RPC_WITHDRAW = 7, /* u64 number: the client no longer waits for that request, which is not begun any more.
                         It has no reply of its own; that request may get one. The first release refuses it */
    RPC_COMMAND_WITHIN = 8, /* only in frames, and to nodes that know COMMAND_VERSION_1: u64 milliseconds that
                               the client waits, then a command. The server sees an RPC_COMMAND */
    RPC_COMMAND_VERSION_0 = 9, /* only in frames: as RPC_COMMAND_WITHIN, for a command that is right by
                                COMMAND_VERSION_0 alone. The server sees an RPC_COMMAND */
    RPC_QUERY = 10,  /* to nodes with ABILITY_READ_HELP: u8 level (enum read_level), u64 milliseconds that the
                        client waits, u64 those of each statement or 0, then a command that only reads. Reply:
                        its result */
    RPC_STREAM = 11, /* to nodes with ABILITY_STREAMS: a request with an open transaction. Reply: its
                        answer (both: cluster/streams/stream_request_body.h) */
    RPC_KINDS
};

struct rpc;

int rpc_new(struct context *context, struct rpc **ret_rpc, struct error *e);
/* Calls that wait get no callback, and requests no reply. NULL is fine. */
void rpc_free(struct rpc *rpc);

struct rpc_reply {
    struct error error;
    const uint8_t *result; /* borrowed */
    size_t len;
    uint64_t index;
};

/* ---- Client ---- */

/* How long a reply is waited for after the connection that it may have been lost with broke. A new connection
 * still brings the reply of a request that takes long. */
enum { RPC_LOST_MS = 2000 };

/* A request that waits for its reply. The caller embeds it, and keeps it until DONE or rpc_forget(). */
struct rpc_call {
    void (*done)(struct rpc_call *, const struct rpc_reply *); /* never inside rpc_send() and rpc_end() */
    uint64_t timeout_ms; /* then it ends, with Q_TIMEOUT, or Q_UNKNOWN if it may be done; also at rpc_stop().
                            0: the caller has a deadline of its own */
    /* Private. */
    struct list link;
    uint64_t number, to;
    enum rpc_kind kind;
    uint64_t deadline_ms;
    bool lost;                 /* the reply may be */
    uint64_t stray_ms;         /* since when it is, or TO does not lead any more; 0: neither */
    const struct error *ended; /* of rpc_end() */
};

/* Sends a request; false if it cannot be sent: nothing was done, and DONE does not follow. WITHIN_MS, of an
 * RPC_COMMAND to a node that knows COMMAND_VERSION_1: how long the client waits; else 0. An
 * RPC_COMMAND_VERSION_0 needs it. */
bool rpc_send(struct rpc *rpc, uint64_t to, enum rpc_kind kind, uint64_t within_ms, const void *body,
              size_t n, struct rpc_call *call);
/* DONE is not called any more. */
void rpc_forget(struct rpc_call *call);
/* Tells the server not to begin with CALL's request. CALL waits on: the reply says what became of it, unless
 * that node is of the first release or cannot be reached. */
void rpc_withdraw(struct rpc *rpc, const struct rpc_call *call);
/* Ends a call that was not sent, or is forgotten: DONE comes from a timer. FAILED: NULL on success; kept
 * until then. */
void rpc_end(struct rpc *rpc, struct rpc_call *call, const struct error *failed);

/* The connection to TO broke for good: its calls fail, with Q_UNKNOWN if they may be done, else with
 * Q_NO_LEADER. */
void rpc_down(struct rpc *rpc, uint64_t to);
/* There is a new connection to TO: what it sent over the old one may be lost. Its calls fail in the same way,
 * after RPC_LOST_MS. */
void rpc_lost(struct rpc *rpc, uint64_t to);
/* Fails the calls that have waited too long: beyond their timeout, for a lost reply, or, of those that only
 * the leader can answer, for a node that is not LEADER (0: none is known). Call about every 50 ms. */
void rpc_tick(struct rpc *rpc, uint64_t leader);

/* ---- Server ---- */

/* A request of another node, until rpc_reply(). */
struct rpc_request {
    uint64_t from, session, number;
    enum rpc_kind kind;
    uint64_t within_ms;  /* how long the client waits; 0: it did not say */
    bool version_0;      /* it came as RPC_COMMAND_VERSION_0 */
    const uint8_t *body; /* behind the head */
    size_t len;
    /* Private. */
    struct rpc *owner;
    struct list link;
};

/* How requests of one kind are answered. */
struct rpc_handler {
    size_t size;  /* of the struct that is made for a request: it begins with the struct rpc_request, and the
                     rest  is zero */
    unsigned max; /* requests at once; 0: any number */
    /* Calls rpc_reply() once, now or later. */
    void (*serve)(void *ctx, struct rpc_request *request);
    /* Optional. The client no longer waits: a request that has not begun is ended, and rpc_reply() says so.
     */
    void (*withdraw)(void *ctx, struct rpc_request *request);
    void *ctx;
};

/* HANDLER answers the requests of KIND from now on. Copied. */
void rpc_handle(struct rpc *rpc, enum rpc_kind kind, const struct rpc_handler *handler);
/* Sends the reply and frees REQUEST. A command's result that is over reply_max, or that the network does not
 * take, becomes Q_UNKNOWN. */
void rpc_reply(struct rpc_request *request, const struct rpc_reply *reply);

/* ---- Both ---- */

/* A frame of one of the two types arrived. A body that does not decode is dropped: Q_CORRUPT. */
int rpc_received(struct rpc *rpc, uint64_t from, uint8_t frame, const uint8_t *body, size_t n,
                 struct error *e);
/* From now on requests are refused with Q_NOT_LEADER, and calls with a timeout end with Q_CLOSED. */
void rpc_stop(struct rpc *rpc);
/* Calls DONE of those that have ended, instead of the timer. Not inside another call. */
void rpc_deliver_replies(struct rpc *rpc);
/* No call with a timeout waits, nor one that was given to rpc_end(). */
bool rpc_idle(const struct rpc *rpc);
void rpc_metrics(struct rpc *rpc, struct metrics *metrics);

/* ---- The head of requests and replies ---- */

struct rpc_head {
    uint64_t session, number;
};

void rpc_put_head(struct buf *b, struct rpc_head head);
struct rpc_head rpc_get_head(struct cursor *c);
static inline bool rpc_same(struct rpc_head a, struct rpc_head b)
{
    return a.session == b.session && a.number == b.number;
}

#endif
