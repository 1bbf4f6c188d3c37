#include "cluster/replica/version_raise.h"

#include "cluster/context/command_version.h"
#include "cluster/requests/write_lock.h"
#include "raft_glue/applier.h"

enum { DOUBLINGS_MAX = 6, WRITE_MS = 10000 };

/* Unless clients wait for it, the entry yields to a short disk and to an open transaction. */
static void raise_as_leader(struct context *c)
{
    if (command_version_is_below_minimum(c) ||
        (command_version_can_rise(c) && !batcher_conditions(c->batcher).may_refuse &&
         write_lock_held_ms(c->write_lock) == UINT64_MAX)) {
        batcher_write_header(c->batcher);
    }
}

static void on_written(struct rpc_call *call, const struct rpc_reply *reply)
{
    CONTAINER_OF(call, struct version_raise, call)->written_index =
        reply->error.code == Q_OK ? reply->index : 0;
}

static void send_empty_write(struct version_raise *v, struct context *c, uint64_t leader)
{
    struct buf command = {.max = 256};

    batcher_put_empty_write(&command);
    v->call = (struct rpc_call){.done = on_written, .timeout_ms = WRITE_MS};
    if (command.failed == Q_OK) {
        rpc_send_command(c->rpc, leader, WRITE_MS, &(struct requester){},
                         cursor_of(command.data, command.len), &v->call);
    }
    buf_close(&command);
}

static void ignore_reply(UNUSED struct rpc_call *call, UNUSED const struct rpc_reply *reply)
{
}

static void request_leadership(struct version_raise *v, struct context *c, uint64_t leader)
{
    uint8_t body[8];

    put_le64(body, c->id);
    v->written_index = 0;
    v->call = (struct rpc_call){.done = ignore_reply, .timeout_ms = c->config->election_ms};
    rpc_send(c->rpc, leader, RPC_TRANSFER, body, sizeof body, &v->call);
}

static void raise_as_follower(struct version_raise *v, struct context *c)
{
    uint64_t leader = c->raft->leader, now = env_now_ms(c->env);
    uint64_t applied = applier_position(c->applier)->index;

    if (!command_version_is_below_minimum(c) || !peers_is_previous_release(c->peers, leader) ||
        peers_old_member(c->peers) != NULL || rpc_is_pending(&v->call) || now < v->next_ms ||
        applied < c->raft->leader_commit || applied < v->written_index) {
        return;
    }
    v->next_ms = now + ((uint64_t)c->config->election_ms
                        << (v->requests < DOUBLINGS_MAX ? v->requests : DOUBLINGS_MAX));
    v->requests++;
    if (v->written_index != 0) {
        request_leadership(v, c, leader);
    } else {
        send_empty_write(v, c, leader);
    }
}

void version_raise_tick(struct version_raise *v, struct context *c)
{
    /* Before an entry of this term is applied, the log may have a higher version than the database. */
    if (context_is_stopping(c) || applier_position(c->applier)->term != c->raft->term) {
        return;
    }
    if (c->raft->leads) {
        raise_as_leader(c);
    } else {
        raise_as_follower(v, c);
    }
}
