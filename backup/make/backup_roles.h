/* backup_roles: which members make backups, so that all nodes can choose the same one
 * (backup/make/backups.h).
 *
 * A node that makes backups announces its role on each connection: FRAME_BACKUPS, whose body is its enum
 * backup_role in one byte. A node that declines its turn
 * announces BACKUP_ROLE_NONE.
 *
 * Threads: loop only. */
#ifndef QUORATE_BACKUP_MAKE_BACKUP_ROLES_H
#define QUORATE_BACKUP_MAKE_BACKUP_ROLES_H

#include "cluster/replica/replica.h"

/* Whether a node makes backups. The numbers are sent to other nodes. */
enum backup_role {
    BACKUP_ROLE_NONE = 0,
    BACKUP_ROLE_FOLLOWER = 1, /* preferably while it follows */
    BACKUP_ROLE_LEADER = 2,   /* also whenever it leads */
};

/* As replica_attach(). Call it also on a node that makes no backups. ROLE is this node's role. Errors:
 * Q_NOMEM. */
[[nodiscard]] int backup_roles_attach(struct replica *r, enum backup_role role, struct error *e);
/* While DECLINES is true, the other members treat this node as a node that makes no backups. Each
 * call with true announces that again. */
void backup_roles_decline(struct replica *r, bool declines);
/* The role that member ID has announced on a connection that is still open; for this node, the role that it
 * was started with. */
enum backup_role backup_roles_of(const struct replica *r, uint64_t id);

#endif
