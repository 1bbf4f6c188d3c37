/* owner_env: lets root use another user's directory of backups as that user.
 *
 * Backups are private to their owner, usually the nodes' user. A file server that squashes root, as NFS does
 * by default, gives root no access to them. And the nodes cannot use a file that root has added.
 *
 * The layer runs each function that takes a path with the owner's user and group. If the owner is denied, as
 * below /root, it runs the function again as root. A function that creates a file gets only the permissions
 * of root, so that the file still belongs to the owner.
 *
 * Threads: any thread; only the calling thread changes its user, and only during a call. */
#ifndef QUORATE_BACKUP_PLACE_OWNER_ENV_H
#define QUORATE_BACKUP_PLACE_OWNER_ENV_H

#include "base/env.h"

/* Sets *RET_ENV to a layer on BELOW, which is kept. Sets it to NULL if no layer is needed: the process is not
 * root, or DIR has no backups of another user. Errors: Q_NOMEM. */
[[nodiscard]] int owner_env_new(struct env *below, const char *dir, struct env **ret_env, struct error *e);
void owner_env_free(struct env *env); /* accepts NULL */

/* Checks a new backup in DIR before it begins. Errors: Q_DENIED, with the cure, if root would begin backups
 * of its own in another user's directory. */
[[nodiscard]] int owner_env_check_first_backup(const char *dir, struct error *e);

#endif
