#include "cluster/requests/long_entries.h"

#include "raft_glue/applier.h"

/* The reader that first sees the entry may be faster than the applier's report. So the store is asked. */
uint64_t long_entries_read_index(const struct context *c, uint64_t commit)
{
    uint64_t entry = batcher_long_index(c->batcher);

    return entry != 0 && entry <= commit && store_shared(c->store)->shown < entry ? entry - 1 : commit;
}

void long_entries_release(struct long_entries *l, uint64_t index)
{
    uint64_t held = applier_held_index(l->context->applier);

    l->released = index > l->released ? index : l->released;
    if (held != 0 && held <= index) {
        applier_poll(l->context->applier);
    }
}

static void on_index(struct rpc_call *call, const struct rpc_reply *reply)
{
    if (reply->error.code == Q_OK) {
        long_entries_release(CONTAINER_OF(call, struct long_entries, call), reply->index);
    }
}

/* No majority needs to confirm the answer: a node that has once given an index never gives a lower one. */
static void ask_leader(struct long_entries *l, uint64_t entry)
{
    const struct context *c = l->context;
    uint64_t leader = c->raft->leader;

    if (leader != 0 && leader != c->id && !rpc_is_pending(&l->call) && !context_is_stopping(c)) {
        l->asked_about = entry;
        l->call = (struct rpc_call){.done = on_index, .timeout_ms = c->config->election_ms};
        rpc_send(c->rpc, leader, RPC_READ_WEAK, NULL, 0, &l->call);
    }
}

/* Only a leader writes entries, so one of a later term shows that this term has had a leader. The node's own
 * term and leader do not show that:
 * 1. This follower votes in a transfer. It is in the next term now, and still names the old leader.
 * 2. The old leader has not heard of that term, and serves reads by its lease, or with other voters. */
static bool has_later_leader(const struct context *c, uint64_t term)
{
    return log_term(c->files->log, log_last(c->files->log)) > term;
}

/* Without the wait:
 * 1. This follower applies the entry sooner than its leader, and shows it to a client.
 * 2. The client reads at the leader, which answers from the state before the entry. */
bool long_entries_may_apply(void *ctx, uint64_t index, uint64_t term)
{
    const struct context *c = ctx;
    struct long_entries *l = c->long_entries;

    if (index <= l->released || has_later_leader(c, term) || c->raft->role == CONSENSUS_LEADER) {
        return true;
    }
    if (l->asked_about != index) { /* a node that catches up must not wait a tick for each long entry */
        ask_leader(l, index);
    }
    return false;
}

void long_entries_tick(struct long_entries *l)
{
    if (applier_held_index(l->context->applier) != 0) {
        ask_leader(l, applier_held_index(l->context->applier));
        applier_poll(l->context->applier);
    }
}
