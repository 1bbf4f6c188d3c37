/* rejoin: an initial member that has lost its disk becomes a new member, with the option lost-disk = rejoin.
 *
 * Its options cannot tell a lost disk from a first start, so it opens a new directory under its old id, and
 * waits for the other initial members (raft_glue/member/bootstrap.h). Meanwhile it asks at their addresses,
 * one after the other: first which cluster runs there, and if that is its own, to join (join.h). A cluster
 * that has not begun refuses, and so does one without a majority. Otherwise the leader replaces the member at
 * this node's address, and the node takes the new id without a restart.
 *
 * That is safe because a directory that waits has never voted or acknowledged an entry. The id changes with
 * one save of meta. After a crash before it, the node asks with the same incarnation, and gets the same id.
 *
 * A node with the option join needs none of this: it asks before it opens its directory.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_REJOIN_H
#define QUORATE_CLUSTER_MEMBERSHIP_REJOIN_H

#include "cluster/context/context.h"
#include "cluster/membership/join.h"

/* The owner allocates this struct zeroed, and sets the first group of fields. */
struct rejoin {
    struct context *context;
    void (*renamed)(void *ctx); /* meta and the member list have the new id; CTX is the context */

    /* Private. */
    struct join *join; /* NULL: no question is under way */
    bool closing;
    unsigned next;       /* selects the initial member to ask */
    bool is_own_cluster; /* true if that member has just named this node's cluster */
    uint64_t ask_at_ms, log_at_ms;
};

/* True if the node may still get a new id. A report that its id is removed or taken then does not end it. */
static inline bool rejoin_is_possible(const struct context *c)
{
    return c->config->rejoins && c->admission->bootstrap.waits;
}

/* True if the cluster is about to give this node a vote that it lacks. The node is not ready before, because
 * an operator would then replace the next disk, while the cluster still needs it for a majority. */
bool rejoin_awaits_vote(const struct context *c);

void rejoin_tick(struct rejoin *r); /* about every 50 ms, also during a stop */
static inline bool rejoin_idle(const struct rejoin *r)
{
    return r->join == NULL;
}
void rejoin_close(struct rejoin *r);

#endif
