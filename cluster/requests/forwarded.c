#include "cluster/requests/forwarded.h"

#include "base/object.h"
#include "cluster/context/rpc.h"
#include "cluster/requests/long_entries.h"
#include "cluster/requests/requests.h"
#include "cluster/requests/trials.h"
#include "raft_glue/member/consensus.h"
#include "storage/command/command.h"
#include "storage/command/result.h"

/* The timeout of a plain RPC_COMMAND, which has none of its own. */
enum { WITHIN_MS = 10000 };

struct forwarded_command {
    struct rpc_request request;
    struct trials_command writing;
    const struct context *context;
};

struct forwarded_read {
    struct rpc_request request;
    struct consensus_read reading;
    const struct context *context;
};

struct forwarded_query {
    struct rpc_request request;
    struct replica_request reading;
};

/* Commands. */

/* Reports a write that has passed a limit in its result: for SQL as a failed statement. */
static void reply_refused(struct forwarded_command *q, const struct error *why)
{
    struct rpc_reply reply = {.index = q->context->raft->commit};
    struct command command;
    struct buf result;

    buf_init(&result, SIZE_MAX);
    if (command_decode(q->writing.bytes, q->writing.len, &command, NULL) == 0 &&
        (command_is_sql(command.op) || (command.op == COMMAND_LOAD && command.load.step == LOAD_RUN))) {
        result_put_header(&result, RESULT_SQL);
        result_put_statement_error(&result, 0, why->text);
    } else {
        result_put_error(&result, why);
    }
    if (buf_check(&result, "the reason", &reply.error) == 0) {
        reply.result = result.data;
        reply.len = result.len;
    }
    rpc_reply(&q->request, &reply);
    buf_close(&result);
}

static void on_written(struct trials_command *command, const struct batcher_answer *answer)
{
    struct forwarded_command *q = CONTAINER_OF(command, struct forwarded_command, writing);
    const struct rpc_reply reply = {
        .error = answer->error, .result = answer->result, .len = answer->len, .index = answer->index};

    if (answer->error.code == Q_SQL) {
        reply_refused(q, &answer->error);
    } else {
        rpc_reply(&q->request, &reply);
    }
}

static void serve_command(void *ctx, struct rpc_request *request)
{
    struct forwarded_command *q = CONTAINER_OF(request, struct forwarded_command, request);
    struct rpc_reply refused = {.result = NULL};
    uint64_t within_ms = request->within_ms > 0 ? request->within_ms : WITHIN_MS;
    struct cursor body = cursor_of(request->body, request->len);
    struct requester requester = request->has_requester ? requester_get(&body) : (struct requester){0};
    struct command decoded;

    q->context = ctx;
    q->writing = (struct trials_command){.bytes = body.p,
                                         .len = body.bad ? 0 : cursor_left(&body),
                                         .requester = requester,
                                         .listed = {.from = request->from, .call = request->number},
                                         .deadline_ms = env_now_ms(q->context->env) + within_ms,
                                         .done = on_written};
    if (command_decode(q->writing.bytes, q->writing.len, &decoded, &refused.error) != 0 ||
        trials_push(q->context->trials, &q->writing, &decoded, &refused.error) != 0) {
        rpc_reply(request, &refused);
    }
}

static void withdraw_command(void *ctx, struct rpc_request *request)
{
    struct rpc_reply reply = {.result = NULL};

    (void)ctx;
    trials_withdraw(&CONTAINER_OF(request, struct forwarded_command, request)->writing, &reply.error);
    rpc_reply(request, &reply);
}

/* Reads. */

/* The follower can apply the index only when it knows that it is committed. Without a notification, it would
 * wait for the next heartbeat. */
static void reply_index(const struct context *c, struct rpc_request *request, uint64_t commit)
{
    uint64_t index = long_entries_read_index(c, commit);

    consensus_send_commit(c->consensus, request->from, index);
    rpc_reply(request, &(struct rpc_reply){.index = index});
}

static void on_index(struct consensus_read *read, uint64_t index, const struct error *failed)
{
    struct forwarded_read *q = CONTAINER_OF(read, struct forwarded_read, reading);

    if (failed != NULL) {
        rpc_reply(&q->request, &(struct rpc_reply){.error = *failed});
    } else {
        reply_index(q->context, &q->request, index);
    }
}

static void serve_linearizable(void *ctx, struct rpc_request *request)
{
    const struct context *c = ctx;
    struct forwarded_read *q = CONTAINER_OF(request, struct forwarded_read, request);

    if ((request->len == sizeof(uint64_t) &&
         leader_reads_is_witnessed(c->reads, request->from, get_le64(request->body))) ||
        leader_reads_use_lease(c->reads)) {
        reply_index(c, request, c->raft->commit);
        return;
    }
    q->context = c;
    q->reading.done = on_index;
    leader_reads_add(c->reads, &q->reading);
}

static void serve_weak(void *ctx, struct rpc_request *request)
{
    const struct context *c = ctx;
    struct rpc_reply refused = {.result = NULL};

    if (c->raft->role != CONSENSUS_LEADER) {
        error_set(&refused.error, Q_NOT_LEADER, "this node does not lead");
        rpc_reply(request, &refused);
    } else {
        reply_index(c, request, c->raft->commit);
    }
}

static void on_read(struct replica_request *reading, const struct replica_answer *answer)
{
    const struct rpc_reply reply = {
        .error = answer->error, .result = answer->result, .len = answer->len, .index = answer->index};

    rpc_reply(&CONTAINER_OF(reading, struct forwarded_query, reading)->request, &reply);
}

static void serve_query(void *ctx, struct rpc_request *request)
{
    const struct context *c = ctx;
    struct replica_request *reading = &CONTAINER_OF(request, struct forwarded_query, request)->reading;
    struct cursor body = cursor_of(request->body, request->len);

    reading->level = cursor_u8(&body) == READ_WEAK ? READ_WEAK : READ_LINEARIZABLE;
    reading->timeout_ms = cursor_u64(&body);
    reading->sql_timeout_ms = cursor_u64(&body);
    reading->command = body.p;
    reading->len = body.bad ? 0 : cursor_left(&body); /* an empty command is refused as malformed */
    reading->only_here = true;
    reading->done = on_read;
    requests_submit(c->requests, reading);
}

void forwarded_serve(struct context *c)
{
    rpc_handle(c->rpc, RPC_COMMAND,
               &(struct rpc_handler){.size = sizeof(struct forwarded_command),
                                     .serve = serve_command,
                                     .withdraw = withdraw_command,
                                     .ctx = c});
    rpc_handle(
        c->rpc, RPC_READ_LINEARIZABLE,
        &(struct rpc_handler){.size = sizeof(struct forwarded_read), .serve = serve_linearizable, .ctx = c});
    rpc_handle(c->rpc, RPC_QUERY,
               &(struct rpc_handler){.size = sizeof(struct forwarded_query), .serve = serve_query, .ctx = c});
    rpc_handle(c->rpc, RPC_READ_WEAK,
               &(struct rpc_handler){.size = sizeof(struct rpc_request), .serve = serve_weak, .ctx = c});
}
