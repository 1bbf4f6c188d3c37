/* rebase: frees the backups of a directory from the bases that no manifest names, which hold deleted data.
 *
 * Of the chunks that share such a base, the newest is stored whole, and becomes the base of the others. It is
 * the last of them to be pruned, so each chunk is rewritten about once, however many prunes it outlives.
 *
 * This module adds files, and removes only those that are damaged. A sweep removes the old files, if it
 * finds the new ones. So after a crash every chunk can be read, and no lock is needed.
 *
 * Threads: as the store's; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_REBASE_H
#define QUORATE_BACKUP_FORMAT_REBASE_H

#include "snapshots/chunks/chunk_store.h"

/* STORE is that of DIR, and is listed. The new files are durable on return. Errors, after which some chunks
 * may be rewritten: Q_CORRUPT a manifest is damaged; Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int rebase_run(struct env *env, const char *dir, struct chunk_store *store,
                             struct reporter *reporter, struct error *e);
/* Call it after the sweep. Errors: Q_BUSY a backup of another process has kept such a base; Q_CORRUPT, Q_IO,
 * Q_NOMEM. */
[[nodiscard]] int rebase_check(struct env *env, const char *dir, struct chunk_store *store, struct error *e);

#endif
