#include "backup/make/backup_turn.h"

#include "backup/make/backup_roles.h"
#include "cluster/replica/committed_log.h"

enum { BEHIND_SECONDS = 3 }; /* longer than an election or a start takes */

/* The member with the lowest rank makes the backups. */
enum rank { CHOSEN_LEADER, FOLLOWER, LEADER, STANDBY, WRONG_CLOCK, UNABLE };

static enum rank rank_of(const struct replica_status *status, const struct replica_member *m,
                         enum backup_role role)
{
    if (role == BACKUP_ROLE_NONE || !m->reachable || m->disk_full) {
        return UNABLE;
    }
    if (m->id == status->leader) {
        return role == BACKUP_ROLE_LEADER ? CHOSEN_LEADER : LEADER;
    }
    return m->voter ? FOLLOWER : STANDBY;
}

bool backup_turn_is_ours(const struct replica *r, const struct replica_status *status)
{
    enum rank lowest = UNABLE;
    uint64_t chosen = 0;

    if (!status->ready || status->removed || status->fenced || status->disk_full || status->leader == 0) {
        return false;
    }
    for (const struct replica_member *m = status->members; m < status->members + status->count; m++) {
        enum rank rank = rank_of(status, m, backup_roles_of(r, m->id));

        if (m->id == status->id && rank != UNABLE && replica_clock_is_wrong(r)) {
            rank = WRONG_CLOCK;
        }
        if (rank < lowest || (rank == lowest && m->id < chosen)) {
            lowest = rank;
            chosen = m->id;
        }
    }
    return chosen == status->id;
}

/* Without a leader no node has the turn, and none is behind. */
static bool is_behind(const struct backup_turn *t, const struct replica_status *status, uint64_t last)
{
    return status->leader != 0 && (!status->ready || last < t->leader_commit);
}

void backup_turn_tick(struct backup_turn *t, struct replica *r, const struct replica_status *status,
                      bool has_failed)
{
    struct replica_committed committed = replica_committed(r);

    t->seconds_behind = is_behind(t, status, committed.last) ? t->seconds_behind + 1 : 0;
    t->leader_commit = committed.leader_commit;
    backup_roles_decline(r, has_failed || status->fenced || replica_clock_is_wrong(r) ||
                                t->seconds_behind >= BEHIND_SECONDS);
}
