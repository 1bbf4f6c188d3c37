/* backup_roles: which members make backups, so that all nodes can choose the same one (backup/backups.h).
 *
 * A node that makes backups announces it on each connection: FRAME_BACKUPS, whose body is its enum
 * backup_role in one byte. Older releases announce nothing and log the frame as unknown. They count as nodes
 * without backups, which can cause one backup too many, but never one too few. A node that passes its
 * turn on announces BACKUP_ROLE_NONE.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_BACKUP_ROLES_H
#define QUORATE_CLUSTER_CONTEXT_BACKUP_ROLES_H

#include "cluster/context/context.h"

/* Begins as zeros. */
struct backup_roles {
    struct {
        uint64_t id;
        enum backup_role role;
    } member[PEERS_MAX];
    bool passes; /* this node */
};

/* Member ID is connected: tells it the role of this node. */
void backup_roles_announce(const struct backup_roles *r, struct context *c, uint64_t id);
/* Tells all members if this changes the role that they know. */
void backup_roles_pass(struct backup_roles *r, struct context *c, bool passes);
/* A new connection from member ID: it may have other options than before. */
void backup_roles_forget(struct backup_roles *r, uint64_t id);
/* FRAME_BACKUPS from member ID. Errors: Q_CORRUPT. */
int backup_roles_received(struct backup_roles *r, uint64_t id, const uint8_t *body, size_t n,
                          struct error *e);
enum backup_role backup_roles_of(const struct backup_roles *r, uint64_t id);

#endif
