#include "tests/sim/long_operator.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/replica/replica_impl.h"

enum { THINK_US = 1500000, ENDS_EACH = 3, ENDS_IN = 2, REQUEST_MS = 2000 };

static void on_ended(struct rpc_call *call, const struct rpc_reply *reply)
{
    struct long_operator *o = CONTAINER_OF(call, struct long_operator, ending);
    struct long_judge *j = o->judge;

    o->call.node = NULL;
    group_say(j->group, "long operator: write %u, listed as %s, is %s%s", o->number,
              long_write_stage_name(o->stage), reply->error.code == Q_OK ? "ended" : "not ended: ",
              reply->error.code == Q_OK ? "" : reply->error.text);
    if (reply->error.code == Q_OK) {
        long_judge_tell_ended(j, o->number, o->term);
        coverage_path(j->coverage,
                      o->stage == LONG_WRITE_TRANSACTION ? PATH_LONG_ENDED_MIGRATION : PATH_LONG_ENDED);
    } else if (reply->error.code == Q_CONFLICT) {
        coverage_path(j->coverage, PATH_LONG_NOT_ENDED);
    }
}

static void look_at(struct long_operator *o, struct group_node *node)
{
    struct long_writes *list = &node->replica->long_writes;
    struct long_write_view writes[LONG_WRITES_MAX];
    unsigned count = long_writes_list(list, writes);

    if (count == 0) {
        return;
    }
    const struct long_write_view *w = &writes[rng_between(&o->rng, 0, count - 1)];
    o->judge->coverage->paths[PATH_LONG_LISTED] += node != group_leader(node->group);
    o->number = (unsigned)strtoul(w->account, NULL, 10);
    o->stage = w->stage;
    o->term = list->context->raft->term;
    /* It spares most writes for good, because the longest ones would hardly ever survive its looks. */
    if (o->number != 0 && o->number % ENDS_EACH == 0 && rng_between(&o->rng, 1, ENDS_IN) == 1) {
        o->call = long_call_begin(node);
        o->ending = (struct rpc_call){.done = on_ended, .timeout_ms = REQUEST_MS};
        long_writes_end(list, w->id, &o->ending);
    }
}

static void act(void *ctx)
{
    struct long_operator *o = ctx;
    struct group *g = o->judge->group;
    struct group_node *node = &g->nodes[rng_between(&o->rng, 0, g->count - 1)];

    if (o->judge->is_stopped) {
        return;
    }
    sim_call(g->sim, sim_now_us(g->sim) + rng_between(&o->rng, 1, THINK_US), act, o);
    if (!long_call_waits(&o->call) && group_alive(node)) {
        look_at(o, node);
    }
}

void long_operator_start(struct long_operator *o, struct long_judge *judge)
{
    *o = (struct long_operator){.judge = judge};
    rng_init(&o->rng, judge->swarm->seed ^ UINT64_C(0x4f50455241544f52));
    sim_call(judge->group->sim, THINK_US, act, o);
}
