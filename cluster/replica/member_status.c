#include "cluster/replica/member_status.h"

#include "cluster/membership/changes.h"

const struct replica_member *member_status_find(const struct replica_status *status, uint64_t id)
{
    for (unsigned i = 0; i < status->count; i++) {
        if (status->members[i].id == id) {
            return &status->members[i];
        }
    }
    return NULL;
}

/* True if the cluster has fewer voters than it should have. */
static bool needs_more_voters(const struct replica_status *status)
{
    unsigned voters = 0;

    for (unsigned i = 0; i < status->count; i++) {
        voters += status->members[i].role == ROLE_VOTER;
    }
    return voters < status->voters;
}

bool member_status_is_settled(const struct replica_status *status, const struct replica_member *m)
{
    switch (m->wanted) {
    case MEMBER_VOTER: return m->role == ROLE_VOTER;
    case MEMBER_STANDBY: return m->role == ROLE_STANDBY;
    case MEMBER_LEAVING:
    case MEMBER_REMOVED: return false;
    case MEMBER_AUTO: break;
    }
    return m->role == ROLE_VOTER || (m->role == ROLE_STANDBY && !needs_more_voters(status));
}

/* True if member ID exists, has its wanted role, and was last changed at INDEX or later. */
static bool is_settled_since(const struct replica_status *status, uint64_t id, uint64_t index)
{
    const struct replica_member *m = member_status_find(status, id);
    bool is_current = m != NULL && m->changed >= index;
    return is_current && member_status_is_settled(status, m);
}

bool member_status_shows(const struct replica_status *status, const struct replica_change *change)
{
    bool removes_member = change->verb == REPLICA_REMOVE || change->verb == REPLICA_REPLACE;

    if (removes_member && status->removed && status->id == change->id) {
        return true; /* a removed node gets no more entries; its replacement caught up before */
    }
    if (change->verb == REPLICA_HANDOVER) {
        const struct replica_member *m = member_status_find(status, change->id);

        return status->leader != 0 && status->leader != change->id &&
               (change->member == 0 || m == NULL || m->role != ROLE_VOTER);
    }
    if (status->applied < change->index) {
        return false; /* this node's member list is older than the change */
    }
    if (change->verb == REPLICA_REMOVE) {
        return member_status_find(status, change->id) == NULL;
    }
    if (change->verb == REPLICA_REPLACE) {
        return member_status_find(status, change->id) == NULL &&
               (change->with == 0 || is_settled_since(status, change->with, 0));
    }
    return is_settled_since(status, change->id, change->index);
}
