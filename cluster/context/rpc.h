/* rpc: requests from one node to another, and their replies, over the peer connections.
 *
 * Client: rpc_send() numbers a request and sends it. The call ends with the reply, or with the reason why
 * there is none. Server: a request is kept until its handler calls rpc_reply(). A request that arrives twice
 * is handled once.
 *
 * Frame bodies, little-endian.
 *     Request:  u8 kind (enum rpc_kind), u64 session, u64 number, then the body of that kind
 *     Reply:    u64 session, u64 number, u16 code (enum error_code), blob text, u64 index, then the result's
 *               bytes (code Q_OK)
 * Each client process picks a random session, and numbers its requests in ascending order. So a late reply
 * matches no call, and the server recognizes a repeated request. Log repair and snapshots have frames of
 * their own, which begin with the same head (struct rpc_head).
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_RPC_H
#define QUORATE_CLUSTER_CONTEXT_RPC_H

#include "base/buf.h"
#include "base/metrics.h"
#include "cluster/context/context.h"
#include "cluster/context/requester.h"

enum rpc_kind : uint8_t {
    /* Writes a command into the log. Body: the command. Reply: its result. Release 0.6.0 sends this form
     * while its database is empty; all others send RPC_COMMAND_OF_REQUESTER. */
    RPC_COMMAND = 1,
    /* Body: u64 the client's term, or empty. Reply: the index of a leader that a majority has confirmed. */
    RPC_READ_LINEARIZABLE = 2,
    /* Body: empty. Reply: the commit index of a node that believes it leads. */
    RPC_READ_WEAK = 3,
    /* For any node. Body: empty, or u8 1 and u64 an event id. Reply to the latter: the node's report of the
     * events after that id. */
    RPC_PING = 4,
    /* Transfers leadership. Body: u64 the next leader, or 0 for any member. */
    RPC_TRANSFER = 5,
    /* A membership change (changes.h). */
    RPC_MEMBER = 6,
    /* The server must not begin a request for which the client no longer waits. Body: u64 its number. Only
     * that request may get a reply. */
    RPC_WITHDRAW = 7,
    /* 8 and 9 were used by earlier releases. */
    /* Body: u8 level (enum read_level), u64 milliseconds that the client waits, u64 milliseconds for each
     * statement or 0, then a read-only command. Reply: its result. */
    RPC_QUERY = 10,
    /* A request with an open transaction. Body and reply are described in
     * cluster/attempts/stream_request_body.h. */
    RPC_STREAM = 11,
    /* Only in frames; the handler sees an RPC_COMMAND. Body: u64 milliseconds that the client waits, the
     * requester (requester.h), then the command. */
    RPC_COMMAND_OF_REQUESTER = 12,
    /* Ends a long write (cluster/requests/long_writes.h). Body: u64 its id. */
    RPC_END_WRITE = 13,
    RPC_KINDS
};

struct rpc;

[[nodiscard]] int rpc_new(struct context *context, struct rpc **ret_rpc, struct error *e);
/* Pending calls get no callback, and pending requests no reply. RPC may be NULL. */
void rpc_free(struct rpc *rpc);

struct rpc_reply {
    struct error error;
    const uint8_t *result; /* borrowed */
    size_t len;
    uint64_t index;
};

/* ---- Client ---- */

/* How long a call still waits after its connection was replaced. The reply may have been lost with the old
 * connection, but the reply to a slow request arrives on the new one. */
enum { RPC_LOST_MS = 2000 };

/* A request that waits for its reply. The caller embeds it, and keeps it until DONE or rpc_forget(). */
struct rpc_call {
    void (*done)(struct rpc_call *, const struct rpc_reply *); /* never inside rpc_send() and rpc_end() */
    /* After this time the call ends with Q_TIMEOUT, or with Q_UNKNOWN if it may have been executed.
     * rpc_stop() also ends it. 0: neither applies, because the caller has its own deadline. */
    uint64_t timeout_ms;

    /* Private. */
    struct list link;
    uint64_t number, to;
    enum rpc_kind kind;
    uint64_t deadline_ms;
    bool lost;                 /* true if the reply may have been lost with a connection */
    uint64_t doubted_since_ms; /* since when LOST is true or TO no longer leads; 0: neither */
    const struct error *ended; /* the FAILED of rpc_end() */
};

/* Sends a request. Returns false if it cannot be sent; then nothing was done, and DONE is not called. */
bool rpc_send(struct rpc *rpc, uint64_t to, enum rpc_kind kind, const void *body, size_t n,
              struct rpc_call *call);
/* As rpc_send() with RPC_COMMAND_OF_REQUESTER. WITHIN_MS is how long the client waits, and is not 0. */
bool rpc_send_command(struct rpc *rpc, uint64_t to, uint64_t within_ms, const struct requester *requester,
                      struct cursor command, struct rpc_call *call);
/* True from rpc_send() or rpc_end() until DONE or rpc_forget(). A call that was never used must be zeroed. */
static inline bool rpc_is_pending(const struct rpc_call *call)
{
    return call->link.next != NULL && !list_empty(&call->link);
}
/* Cancels a call locally: its DONE is not called. */
void rpc_forget(struct rpc_call *call);
/* Asks the server not to begin CALL's request. CALL keeps waiting, and the reply reports the outcome, unless
 * the server is unreachable. */
void rpc_withdraw(struct rpc *rpc, const struct rpc_call *call);
/* Completes a call that was not sent, or was forgotten. A timer calls DONE. FAILED is NULL on success, and is
 * kept until DONE. */
void rpc_end(struct rpc *rpc, struct rpc_call *call, const struct error *failed);

/* Reports that the connection to TO is down. Its calls fail: with Q_UNKNOWN if they may have been executed,
 * else with Q_NO_LEADER. The requests of streams that it has forwarded are withdrawn. */
void rpc_down(struct rpc *rpc, uint64_t to);
/* Reports a new connection with TO; replies on the old one may be lost. Its calls fail as with rpc_down(),
 * but after RPC_LOST_MS. */
void rpc_lost(struct rpc *rpc, uint64_t to);
/* Fails the calls that have waited too long: beyond their timeout, for a lost reply, or for a reply that only
 * the leader can give from a node that is not LEADER (0: no leader is known). Call it about every 50 ms. */
void rpc_tick(struct rpc *rpc, uint64_t leader);

/* ---- Server ---- */

/* A request of another node, until rpc_reply(). */
struct rpc_request {
    uint64_t from, session, number;
    enum rpc_kind kind;
    uint64_t within_ms;  /* how long the client waits; 0: unknown */
    bool has_requester;  /* true if it arrived as RPC_COMMAND_OF_REQUESTER; BODY begins with the requester */
    const uint8_t *body; /* the bytes after the head */
    size_t len;
    /* Private. */
    struct rpc *owner;
    struct list link;
};

/* How requests of one kind are answered. */
struct rpc_handler {
    /* The size of the struct that is allocated for a request. It begins with the struct rpc_request, and the
     * rest is zeroed. */
    size_t size;
    unsigned max; /* limit of pending requests; 0: no limit */
    /* Calls rpc_reply() once, now or later. */
    void (*serve)(void *ctx, struct rpc_request *request);
    /* Optional. The client no longer waits. If the request has not begun, the handler ends it with
     * rpc_reply(). */
    void (*withdraw)(void *ctx, struct rpc_request *request);
    void *ctx;
};

/* Registers HANDLER, which is copied, for the requests of KIND. */
void rpc_handle(struct rpc *rpc, enum rpc_kind kind, const struct rpc_handler *handler);
/* Sends the reply and frees REQUEST. If a command's result is too large, or the send queue refuses it, the
 * client gets Q_UNKNOWN. */
void rpc_reply(struct rpc_request *request, const struct rpc_reply *reply);

/* ---- Both ---- */

/* Handles a FRAME_QUESTION or FRAME_ANSWER. Errors: Q_CORRUPT (the body is malformed, and is dropped). */
[[nodiscard]] int rpc_received(struct rpc *rpc, uint64_t from, uint8_t frame, const uint8_t *body, size_t n,
                               struct error *e);
/* From now on requests are refused with Q_NOT_LEADER, and calls with a timeout end with Q_CLOSED. */
void rpc_stop(struct rpc *rpc);
/* While REFUSES is true, the commands, queries and streams that other nodes forward get Q_NOT_LEADER. */
void rpc_refuse_clients(struct rpc *rpc, bool refuses);
/* Calls DONE of the calls given to rpc_end() now, without waiting for the timer. Do not call it inside
 * another function of this module. */
void rpc_deliver_replies(struct rpc *rpc);
/* True if no call with a timeout is pending, and no call given to rpc_end() waits for its DONE. */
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
