/* member_status: answers questions about the members in a struct replica_status. Threads: any. */
#ifndef QUORATE_CLUSTER_REPLICA_MEMBER_STATUS_H
#define QUORATE_CLUSTER_REPLICA_MEMBER_STATUS_H

#include "cluster/replica/replica_status.h"

/* Returns NULL if STATUS has no member ID. */
const struct replica_member *member_status_find(const struct replica_status *status, uint64_t id);
/* True if member M has its wanted role. MEMBER_AUTO is settled as a standby while there are enough voters. A
 * member that is to be removed is never settled. */
bool member_status_is_settled(const struct replica_status *status, const struct replica_member *m);
/* True if STATUS shows that CHANGE, which the leader has accepted, is complete. */
bool member_status_shows(const struct replica_status *status, const struct replica_change *change);

#endif
