/* bootstrap: decides when a member of the first configuration that has a new directory takes part in Raft.
 *
 * A machine that lost its disk and is started with its old command line looks like a member of a new cluster.
 * Two such machines of three are a majority, and would begin an empty cluster beside the third, which has the
 * data. So a new node first connects to the other members. In the handshake, each reports its progress, and
 * which directory (incarnation) of this node it remembers:
 *
 *     all others are new as well                    take part
 *     one has applied more, and remembers no other
 *       directory of this node                      the cluster has begun, this node is late: take part
 *     one is silent, fails authentication, or       wait, without a timeout: it may have the data
 *       answers for another cluster
 *     one remembers another directory of this node  superseded: this node lost its disk. It waits, also after
 *                                                   a restart, until all others are new
 *
 * While the node waits it has no driver: it does not vote, and ignores messages. The caller keeps
 * `superseded` in meta. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_BOOTSTRAP_H
#define QUORATE_RAFT_GLUE_MEMBER_BOOTSTRAP_H

#include "raft_glue/log/meta.h"

struct raft_configuration;

struct bootstrap {
    bool waits; /* true while the node waits; the caller clears it when it sees a leader */
    struct bootstrap_member {
        uint64_t id;
        bool is_new; /* true if the member is connected, and is new too */
    } others[META_PEERS_MAX];
    unsigned count;
    uint64_t by; /* the member that remembers another directory of this node; 0: none since the start */
};

/* Begins to wait for the other MEMBERS. A zeroed struct does not wait. */
void bootstrap_begin(struct bootstrap *b, const struct raft_configuration *members, uint64_t self);
/* True if the node must keep waiting. */
bool bootstrap_poll(struct bootstrap *b);
/* True if ID is one of the other members of the first configuration. */
bool bootstrap_is_initial(struct bootstrap *b, uint64_t id);
/* Records that member ID is connected, and whether it is new. */
void bootstrap_connected(struct bootstrap *b, uint64_t id, bool is_new, bool superseded);
/* Records that member BY remembers another directory of this node, which is therefore superseded. */
void bootstrap_superseded(struct bootstrap *b, uint64_t by);

#endif
