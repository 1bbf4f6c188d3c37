/* old_differences: releases up to 0.2 stored a difference under the chunk's own name. If its base belongs to
 * a removed backup, the base and the deleted data in it could not be swept. So this module rewrites the chunk
 * whole.
 *
 * Each file is replaced atomically, and no base is removed here: after a crash every chunk can be read.
 *
 * Threads: as the store's; blocks. */
#ifndef QUORATE_BACKUP_FORMAT_OLD_DIFFERENCES_H
#define QUORATE_BACKUP_FORMAT_OLD_DIFFERENCES_H

#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/manifest.h"

struct old_difference;

/* The caller owns the memory, sets STORE and PROGRESS, and zeroes the rest. old_differences_end() frees the
 * rest. */
struct old_differences {
    struct chunk_store *store;
    struct reporter *reporter;
    struct name_set named;
    struct old_difference *link; /* the named chunks that are differences */
    size_t count, room;
};

/* Marks the chunks of M as kept. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int old_differences_keep(struct old_differences *r, const struct manifest *m, struct error *e);
/* If RV is 0, rewrites the chunks, and removes those that are damaged; call chunk_store_sync() before
 * removing a base. Otherwise returns RV and writes nothing. Errors, after which some chunks may be rewritten:
 * Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int old_differences_end(struct old_differences *r, int rv, struct error *e);
/* Stores every difference of STORE whole, durably. Reads each chunk. Errors: as old_differences_end(). */
[[nodiscard]] int old_differences_make_whole(struct chunk_store *store, struct error *e);

#endif
