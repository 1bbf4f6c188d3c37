/* reconciler: the leader makes the raft configuration match the wanted members, one step of policy.h at a
 * time, and writes into the table which members have left. It keeps no plan, so that a new leader continues.
 * On every node it logs how the configuration changes.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_RECONCILER_H
#define QUORATE_CLUSTER_MEMBERSHIP_RECONCILER_H

#include "cluster/context/context.h"
#include "cluster/directory/members.h"
#include "cluster/membership/changes.h"
#include "raft_glue/member/consensus.h"

/* The owner allocates this struct zeroed, and sets the first group of fields. */
struct reconciler {
    struct context *context;
    struct changes *changes;

    char waits[256]; /* read-only: on the leader, why a change is waiting; "" if none is */
    /* Private. */
    struct proposal record; /* marks a member as removed */
    char record_address[MEMBER_ADDRESS_MAX + 1];
    bool recording;
    uint64_t retry_at_ms;
    struct consensus_member logged[PEERS_MAX]; /* the configuration that was last written to the node's log */
    unsigned logged_count;
};

void reconciler_tick(struct reconciler *r);
/* The role of member ID in the newest configuration that this node knows. */
enum member_role reconciler_role(const struct consensus *c, uint64_t id);

#endif
