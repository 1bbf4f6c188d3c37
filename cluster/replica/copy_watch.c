#include "cluster/replica/copy_watch.h"

/* A candidacy for which this node has voted before its start ends within so many election timeouts. Its
 * candidate may be the voter that is unreachable. */
enum { CANDIDACY_ELECTIONS = 2 };

static void on_read_index(struct rpc_call *call, const struct rpc_reply *reply)
{
    const struct copy_watch *w = CONTAINER_OF(call, struct copy_watch, call);

    if (reply->error.code == Q_OK && !w->context->dead) {
        admission_confirm_leader(w->context->admission, w->term);
    }
}

/* A leader gives the index for a linearizable read only after a majority has confirmed it. This node is no
 * part of that majority: it names no term in its request, and responds to no round. */
static void ask_for_confirmation(struct copy_watch *w, const struct copy_check *k)
{
    const struct context *c = w->context;
    uint64_t now = env_now_ms(c->env), election_ms = c->config->election_ms;

    if (w->ask_ms == 0) {
        w->ask_ms = now + CANDIDACY_ELECTIONS * election_ms;
    }
    if (now >= w->ask_ms && k->leader != 0 && !rpc_is_pending(&w->call) && !context_is_stopping(c)) {
        w->ask_ms = now + election_ms;
        w->term = k->leader_term;
        w->call = (struct rpc_call){.done = on_read_index, .timeout_ms = election_ms};
        rpc_send(c->rpc, k->leader, RPC_READ_LINEARIZABLE, NULL, 0, &w->call);
    }
}

void copy_watch_tick(struct copy_watch *w, struct context *c)
{
    const struct copy_check *k = &c->admission->copy;

    w->context = c;
    if (copy_check_waits(k)) {
        ask_for_confirmation(w, k);
    } else if (c->config->is_copy && !k->is_suspect && !w->is_reported) {
        w->is_reported = true;
        context_log(c, "copy_checked");
        if (c->config->copy_checked != NULL) {
            c->config->copy_checked(c->config->ctx);
        }
    }
}
