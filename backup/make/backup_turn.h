/* backup_turn: decides which node makes the backups and archives the log. That node "has the turn".
 *
 * Each member with a backup directory decides for itself. The candidates are the members that make backups,
 * are connected and have disk space. The voting follower with the lowest id has the turn, else the leader,
 * else a standby; a leader with BACKUP_ROLE_LEADER comes first. If two nodes disagree for a moment, they make
 * one backup too many, or archive some entries twice, which costs little.
 *
 * A node whose attempts fail, or that lags, declines the turn: the other nodes skip it, so the next candidate
 * has the turn. The node does not skip itself, so it keeps trying, and gets the turn back when it succeeds.
 * A node whose clock is wrong declines, too, and takes the turn only if no other node can.
 *
 * Threads: loop only. */
#ifndef QUORATE_BACKUP_MAKE_BACKUP_TURN_H
#define QUORATE_BACKUP_MAKE_BACKUP_TURN_H

#include "cluster/replica/replica_status.h"

/* True if this node has the turn. STATUS is the status of R. */
bool backup_turn_is_ours(const struct replica *r, const struct replica_status *status);

/* Initialize with zeros. */
struct backup_turn {
    unsigned seconds_behind;
    uint64_t leader_commit; /* a second ago */
};

/* Announces to the other members whether this node declines the turn. Call it once a second. HAS_FAILED is
 * true if the node's last attempt has failed. */
void backup_turn_tick(struct backup_turn *t, struct replica *r, const struct replica_status *status,
                      bool has_failed);

#endif
