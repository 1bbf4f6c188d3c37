/* What other nodes forward, answered. The test plays trials, consensus and rpc. */
#include "cluster/requests/forwarded.h"

#include "cluster/context/rpc.h"
#include "cluster/requests/long_entries.h"
#include "cluster/requests/requests.h"
#include "cluster/requests/trials.h"
#include "raft_glue/member/consensus.h"
#include "storage/command/command.h"
#include "tests/unit/test.h"

static struct consensus_read *asked; /* the last read that was asked for */

struct trials {
    struct error refusal; /* code not Q_OK: of every push */
    struct trials_command *command;
};

struct rpc {
    struct rpc_handler handlers[RPC_KINDS];
    unsigned replies;
    struct rpc_reply reply;
    char result[32];
};

void leader_reads_add(struct leader_reads *r, struct consensus_read *read)
{
    asked = read;
}

bool leader_reads_is_witnessed(struct leader_reads *r, uint64_t id, uint64_t term)
{
    return term == 7;
}

bool leader_reads_use_lease(struct leader_reads *r)
{
    return false;
}

void consensus_send_commit(struct consensus *c, uint64_t id, uint64_t index)
{
}

uint64_t long_entries_read_index(const struct context *c, uint64_t commit)
{
    return commit;
}

void requests_submit(struct requests *rs, struct replica_request *request)
{
    fail();
}

int trials_push(struct trials *b, struct trials_command *command, const struct command *decoded,
                struct error *e)
{
    assert_int_equal(decoded->op, command->bytes[1]);
    if (b->refusal.code != Q_OK) {
        return error_set(e, b->refusal.code, "%s", b->refusal.text);
    }
    b->command = command;
    return 0;
}

int trials_withdraw(struct trials_command *command, struct error *e)
{
    assert_non_null(command->done);
    return error_set(e, Q_TIMEOUT, "nothing was done");
}

void rpc_handle(struct rpc *rpc, enum rpc_kind kind, const struct rpc_handler *handler)
{
    rpc->handlers[kind] = *handler;
}

void rpc_reply(struct rpc_request *request, const struct rpc_reply *reply)
{
    struct rpc *rpc = request->owner;

    rpc->replies++;
    rpc->reply = *reply;
    if (reply->error.code == Q_OK && reply->len > 0) {
        assert_in_range(reply->len, 1, sizeof rpc->result);
        memcpy(rpc->result, reply->result, reply->len);
    }
    free(request);
}

static uint64_t now_us(struct env *env)
{
    return 7000000;
}

static const struct env_ops clock_only = {.now_us = now_us};

static struct scene {
    struct env env;
    struct consensus_status raft;
    struct trials trials;
    struct rpc rpc;
    struct context context;
    struct buf command;
} scene;

static int set_up(void **state)
{
    scene = (struct scene){.env.ops = &clock_only};
    scene.context =
        (struct context){.env = &scene.env, .raft = &scene.raft, .trials = &scene.trials, .rpc = &scene.rpc};
    forwarded_serve(&scene.context);
    scene.raft.role = CONSENSUS_LEADER;
    scene.raft.commit = 42;
    asked = NULL;
    buf_init(&scene.command, 1024);
    command_put_kv_get(&scene.command, cursor_of("ns", 2), cursor_of("key", 3));
    return 0;
}

static int tear_down(void **state)
{
    buf_close(&scene.command);
    return 0;
}

static struct rpc_request *serve(enum rpc_kind kind, const void *body, size_t n)
{
    const struct rpc_handler *handler = &scene.rpc.handlers[kind];
    struct rpc_request *request = calloc(1, handler->size);

    *request = (struct rpc_request){.kind = kind, .body = body, .len = n, .owner = &scene.rpc};
    handler->serve(handler->ctx, request);
    return request;
}

static void expect_reply(enum error_code code)
{
    assert_int_equal(scene.rpc.replies, 1);
    assert_int_equal(scene.rpc.reply.error.code, code);
}

TEST_CASE_WITH(a_command_is_put_into_the_log_and_its_result_sent_back, set_up, tear_down)
{
    struct batcher_answer answer = {.result = (const uint8_t *)"done", .len = 4, .index = 9};

    serve(RPC_COMMAND, scene.command.data, scene.command.len);
    assert_int_equal(scene.rpc.replies, 0);
    assert_int_equal(scene.trials.command->len, scene.command.len);
    assert_int_equal(scene.trials.command->bytes[0], COMMAND_FORMAT);

    scene.trials.command->done(scene.trials.command, &answer);
    expect_reply(Q_OK);
    assert_int_equal(scene.rpc.reply.index, 9);
    assert_memory_equal(scene.rpc.result, "done", 4);
}

TEST_CASE_WITH(what_becomes_of_a_command_is_passed_on, set_up, tear_down)
{
    struct batcher_answer answer = {.index = 9};

    serve(RPC_COMMAND, scene.command.data, scene.command.len);
    error_set(&answer.error, Q_UNKNOWN, "nobody knows");
    scene.trials.command->done(scene.trials.command, &answer);
    expect_reply(Q_UNKNOWN);
    assert_string_equal(scene.rpc.reply.error.text, "nobody knows");
}

TEST_CASE_WITH(a_command_on_keys_over_a_limit_has_the_error_as_its_result, set_up, tear_down)
{
    struct batcher_answer answer = {.index = 0};
    struct cursor body;
    struct error e;

    serve(RPC_COMMAND, scene.command.data, scene.command.len);
    error_set(&answer.error, Q_SQL, "no");
    scene.trials.command->done(scene.trials.command, &answer);
    expect_reply(Q_OK);
    assert_int_equal(result_open(scene.rpc.result, scene.rpc.reply.len, RESULT_KV_GET, &body, &e), Q_SQL);
    assert_string_equal(e.text, "no");
}

TEST_CASE_WITH(sql_over_a_limit_is_a_statement_that_failed, set_up, tear_down)
{
    static const char sql[] = "DELETE FROM t";
    struct batcher_answer answer = {.index = 0};

    buf_clear(&scene.command);
    command_put_sql(&scene.command, COMMAND_SQL_EXECUTE, 0, 1);
    command_put_statement(&scene.command, sql, sizeof sql - 1, 0);
    serve(RPC_COMMAND, scene.command.data, scene.command.len);
    error_set(&answer.error, Q_SQL, "no");
    scene.trials.command->done(scene.trials.command, &answer);
    expect_reply(Q_OK);
    assert_int_equal(scene.rpc.reply.index, 42);
    assert_int_equal(scene.rpc.reply.len, 1 + 1 + 1 + 8 + 4 + 2);
    assert_int_equal(scene.rpc.result[2], RESULT_STATEMENT_ERROR);
}

TEST_CASE_WITH(a_command_that_the_batcher_refuses_was_not_done, set_up, tear_down)
{
    error_set(&scene.trials.refusal, Q_BUSY, "too much is waiting");
    serve(RPC_COMMAND, scene.command.data, scene.command.len);
    expect_reply(Q_BUSY);
}

TEST_CASE_WITH(bytes_that_are_no_command_do_not_reach_the_log, set_up, tear_down)
{
    serve(RPC_COMMAND, scene.command.data, scene.command.len - 1);
    expect_reply(Q_CORRUPT);
    assert_null(scene.trials.command);
}

TEST_CASE_WITH(an_index_is_answered_when_it_is_confirmed, set_up, tear_down)
{
    serve(RPC_READ_LINEARIZABLE, "", 0);
    assert_int_equal(scene.rpc.replies, 0);
    asked->done(asked, 40, NULL);
    expect_reply(Q_OK);
    assert_int_equal(scene.rpc.reply.index, 40);
    assert_int_equal(scene.rpc.reply.len, 0);
}

TEST_CASE_WITH(a_follower_confirms_the_leader_with_its_own_term, set_up, tear_down)
{
    serve(RPC_READ_LINEARIZABLE, "\7\0\0\0\0\0\0", 8);
    expect_reply(Q_OK);
    assert_int_equal(scene.rpc.reply.index, 42);
    assert_null(asked);
}

TEST_CASE_WITH(an_index_that_is_not_confirmed_is_refused, set_up, tear_down)
{
    struct error why;

    serve(RPC_READ_LINEARIZABLE, "", 0);
    error_set(&why, Q_NOT_LEADER, "this node does not lead");
    asked->done(asked, 0, &why);
    expect_reply(Q_NOT_LEADER);
}

TEST_CASE_WITH(a_weak_index_is_what_a_leader_has_committed, set_up, tear_down)
{
    serve(RPC_READ_WEAK, "", 0);
    expect_reply(Q_OK);
    assert_int_equal(scene.rpc.reply.index, 42);
}

TEST_CASE_WITH(who_does_not_lead_knows_no_weak_index, set_up, tear_down)
{
    scene.raft.role = CONSENSUS_FOLLOWER;
    serve(RPC_READ_WEAK, "", 0);
    expect_reply(Q_NOT_LEADER);
}

TEST_CASE_WITH(a_withdrawn_command_is_given_up, set_up, tear_down)
{
    const struct rpc_handler *handler = &scene.rpc.handlers[RPC_COMMAND];

    handler->withdraw(handler->ctx, serve(RPC_COMMAND, scene.command.data, scene.command.len));
    expect_reply(Q_TIMEOUT);
}
