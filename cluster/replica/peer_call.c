#include "cluster/replica/peer_call.h"

#include "cluster/replica/replica_impl.h"

enum { REPORT_MAX = 1024 * 1024 };

static void on_reply(struct rpc_call *rpc, const struct rpc_reply *reply)
{
    struct peer_call *call = CONTAINER_OF(rpc, struct peer_call, rpc);

    call->elapsed_us = env_now_us(call->owner->config.env) - call->started_us;
    if (reply->error.code == Q_OK && call->report != NULL) {
        buf_put_bytes(call->report, reply->result, reply->len);
    }
    call->done(call, reply->error.code != Q_OK ? &reply->error : NULL);
}

/* Prepares CALL. Errors, in CALL->ended: Q_CLOSED (this node is stopping). */
static int prepare_call(struct replica *r, struct peer_call *call)
{
    call->owner = r;
    call->started_us = env_now_us(r->config.env);
    call->rpc = (struct rpc_call){.timeout_ms = call->timeout_ms, .done = on_reply};
    return context_check(&r->context, &call->ended);
}

/* Completes a call that was not sent. If RV is not 0, CALL->ended has the error. */
static void complete_locally(struct peer_call *call, int rv)
{
    rpc_end(call->owner->context.rpc, &call->rpc, rv != 0 ? &call->ended : NULL);
}

/* ---- ping ---- */

static void write_report(const struct replica *r, uint64_t after, struct buf *to)
{
    if (r->config.report != NULL) {
        r->config.report(r->config.ctx, after, to);
    }
}

void replica_contact(struct replica *r, uint64_t id, struct peer_call *call)
{
    uint8_t body[9] = {1};
    int rv = prepare_call(r, call);

    put_le64(body + 1, call->report_after);
    if (rv == 0 && id != r->config.id) {
        if (rpc_send(r->context.rpc, id, RPC_PING, body, call->report != NULL ? sizeof body : 0,
                     &call->rpc)) {
            return;
        }
        rv = error_set(&call->ended, Q_NO_LEADER, "not connected");
    } else if (rv == 0 && call->report != NULL) {
        write_report(r, call->report_after, call->report);
    }
    complete_locally(call, rv);
}

static void serve_ping(void *ctx, struct rpc_request *request)
{
    struct rpc_reply reply = {.result = NULL};
    struct buf b;

    buf_init(&b, REPORT_MAX);
    if (request->len > 0) {
        write_report(replica_of(ctx), request->len == 9 ? get_le64(request->body + 1) : UINT64_MAX, &b);
    }
    if (b.failed == Q_OK) {
        reply.result = b.data;
        reply.len = b.len;
    }
    rpc_reply(request, &reply);
    buf_close(&b);
}

/* ---- leadership transfer ---- */

void replica_transfer(struct replica *r, uint64_t to, struct peer_call *call)
{
    uint64_t leader = r->context.raft->leader;
    uint8_t body[8];
    int rv = prepare_call(r, call);

    put_le64(body, to);
    if (rv == 0 && r->context.raft->removed) {
        rv = members_refuse_removed(r->config.id, &call->ended);
    } else if (rv == 0 && leader == r->config.id) {
        rv = membership_hand_over(&r->membership, to, &call->ended);
    } else if (rv == 0) {
        if (leader != 0 && rpc_send(r->context.rpc, leader, RPC_TRANSFER, body, sizeof body, &call->rpc)) {
            return;
        }
        rv = error_set(&call->ended, Q_NO_LEADER, "leader not found");
    }
    complete_locally(call, rv);
}

static void serve_transfer(void *ctx, struct rpc_request *request)
{
    struct rpc_reply reply = {.result = NULL};

    if (request->len != 8) {
        error_set(&reply.error, Q_CORRUPT, "malformed request of %zu bytes for a transfer", request->len);
    } else {
        (void)membership_hand_over(&replica_of(ctx)->membership, get_le64(request->body), &reply.error);
    }
    rpc_reply(request, &reply);
}

void peer_call_serve(struct replica *r)
{
    rpc_handle(r->context.rpc, RPC_PING,
               &(struct rpc_handler){.size = sizeof(struct rpc_request), .serve = serve_ping, .ctx = r});
    rpc_handle(r->context.rpc, RPC_TRANSFER,
               &(struct rpc_handler){.size = sizeof(struct rpc_request), .serve = serve_transfer, .ctx = r});
}
