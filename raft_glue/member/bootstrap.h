/* bootstrap: decides when a member of the first configuration that has a new directory takes part in Raft.
 *
 * A machine that lost its disk and is started with its old command line looks like a member of a new cluster.
 * Two such machines of three are a majority, and would begin an empty cluster beside the third, which has the
 * data. So a new node first connects to the others. Each says in the handshake how far it is, and which
 * directory (incarnation) it remembers of this node:
 *
 *     all others are new as well                    take part
 *     one has applied more, and remembers no other
 *       directory of this node                      the cluster has begun, this node is late: take part
 *     a majority is new, the others are silent      take part after a delay
 *     one remembers another directory of this node  superseded: this node lost its disk. It waits, also after
 *                                                   a restart, until all others are new
 *
 * Until then there is no driver: the node does not vote, and ignores messages. The caller keeps `superseded`
 * in meta. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_BOOTSTRAP_H
#define QUORATE_RAFT_GLUE_MEMBER_BOOTSTRAP_H

#include "raft_glue/log/meta.h"

struct raft_configuration;

struct bootstrap {
    bool waits; /* the caller ends it when there is a leader, so the cluster has begun */
    struct bootstrap_member {
        uint64_t id;
        bool is_new; /* it is connected, and new as well */
    } others[META_PEERS_MAX];
    unsigned count;
    uint64_t by;        /* remembers another directory of this node; 0: no member since the start */
    uint64_t begins_ms; /* env_now_ms() when the delay ends; 0: there is no majority */
};

/* A zeroed struct does not wait. Waits for the other MEMBERS. */
void bootstrap_begin(struct bootstrap *b, const struct raft_configuration *members, uint64_t self);
/* Whether to wait further: until B->begins_ms, or, if that is 0, for another member. */
bool bootstrap_poll(struct bootstrap *b, uint64_t now_ms, uint64_t delay_ms, bool superseded);
/* Member ID is connected, and new or not. */
void bootstrap_connected(struct bootstrap *b, uint64_t id, bool is_new, bool superseded);
/* Member BY remembers another directory of this node, which is superseded now. */
void bootstrap_superseded(struct bootstrap *b, uint64_t by);

#endif
