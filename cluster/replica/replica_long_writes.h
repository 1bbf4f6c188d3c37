/* replica_long_writes: lets an operator list the leader's long writes on any node, and end one.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_LONG_WRITES_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_LONG_WRITES_H

#include "cluster/replica/replica.h"
#include "cluster/requests/long_writes.h"
#include "storage/command/command.h"

/* As long_writes_list(). */
unsigned replica_long_writes(struct replica *r, struct long_write_view ret_writes[LONG_WRITES_MAX]);

/* The caller embeds it, sets the public fields, and keeps it until DONE. */
struct write_end {
    uint64_t id, timeout_ms;
    char client[COMMAND_SENDER_MAX]; /* the operator, for this node's log */
    /* Called once, never inside replica_end_write(). FAILED is borrowed, and NULL on success. Errors: those
     * of long_writes_end(); Q_CLOSED. */
    void (*done)(struct write_end *, const struct error *failed);

    /* Private. */
    struct rpc_call rpc;
    struct context *context;
    struct error refusal;
};

/* Asks the leader to end the write, and logs write_end_requested if it has. */
void replica_end_write(struct replica *r, struct write_end *end);

#endif
