/* version_raise: raises the command version of the database without waiting for a client's write.
 *
 * A leader appends an empty entry as soon as it would write a higher version than its database has. A new
 * cluster needs none: its first write sets the version.
 *
 * A leader of release 0.6.0 appends no such entry, and a follower whose database is below the minimum
 * (cluster/context/command_version.h) would never serve. That follower sends the leader an empty write. The
 * write does not raise the version while a member has not announced its own to that leader, so the follower
 * then requests the leadership. It does neither while it refuses a member as too old, because that member
 * could not apply the entry.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_VERSION_RAISE_H
#define QUORATE_CLUSTER_REPLICA_VERSION_RAISE_H

#include "cluster/context/context.h"
#include "cluster/context/rpc.h"

/* The owner provides the memory, which starts zeroed. */
struct version_raise {
    struct rpc_call call;
    uint64_t next_ms;       /* no request goes to the leader before this time */
    unsigned requests;      /* number of requests so far; each doubles the time until the next */
    uint64_t written_index; /* of the empty write, if the last request was one and has succeeded; else 0 */
};

/* Call it about every 50 ms. */
void version_raise_tick(struct version_raise *v, struct context *c);

#endif
