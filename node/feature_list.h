/* feature_list: the list of the features that a node attaches to its replica. Threads: loop only. */
#ifndef QUORATE_NODE_FEATURE_LIST_H
#define QUORATE_NODE_FEATURE_LIST_H

#include "backup/make/backup_roles.h"

/* Attaches all features to the replica R. Call it between replica_open() and replica_start(). Errors:
 * Q_NOMEM. */
[[nodiscard]] int feature_list_attach(struct replica *r, enum backup_role backup_role, struct error *e);

#endif
