/* backup_turn: which node makes the backups and archives the log.
 *
 * Each member with a backup directory decides for itself. Of the members that make backups, are connected and
 * have room, it is the voting follower with the lowest id, else the leader, else a standby; a leader with
 * BACKUP_ROLE_LEADER comes first. Two that see this differently for a moment make one backup too many, or
 * archive some entries twice, which costs little.
 *
 * A node that fails, or is behind, passes: the others leave it out, so the next one has the turn. The node
 * does not leave itself out, so it keeps trying, and gets the turn back when it succeeds.
 *
 * Threads: loop only. */
#ifndef QUORATE_BACKUP_BACKUP_TURN_H
#define QUORATE_BACKUP_BACKUP_TURN_H

#include "cluster/replica/replica_status.h"

/* True if it is the turn of this node. STATUS is that of R. */
bool backups_is_turn(const struct replica *r, const struct replica_status *status);

/* Begins as zeros. */
struct backup_turn {
    unsigned seconds_behind;
    uint64_t leader_commit; /* a second ago */
};

/* Call once a second: tells the other members whether this node passes. FAILS: its last attempt has failed.
 */
void backup_turn_tick(struct backup_turn *t, struct replica *r, const struct replica_status *status,
                      bool fails);

#endif
