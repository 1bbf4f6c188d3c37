#include "cluster/replica/replica_long_writes.h"

#include <inttypes.h>

#include "base/object.h"

unsigned replica_long_writes(struct replica *r, struct long_write_view ret_writes[LONG_WRITES_MAX])
{
    return long_writes_list(replica_context(r)->long_writes, ret_writes);
}

static void on_end_reply(struct rpc_call *rpc, const struct rpc_reply *reply)
{
    struct write_end *end = CONTAINER_OF(rpc, struct write_end, rpc);

    if (reply->error.code != Q_OK) {
        end->done(end, &reply->error);
        return;
    }
    context_log(end->context, "write_end_requested id=%" PRIu64 " client=\"%s\"", end->id, end->client);
    end->done(end, NULL);
}

void replica_end_write(struct replica *r, struct write_end *end)
{
    end->context = replica_context(r);
    end->rpc = (struct rpc_call){.timeout_ms = end->timeout_ms, .done = on_end_reply};
    if (context_check(end->context, &end->refusal) != 0) {
        rpc_end(end->context->rpc, &end->rpc, &end->refusal);
    } else {
        long_writes_end(end->context->long_writes, end->id, &end->rpc);
    }
}
