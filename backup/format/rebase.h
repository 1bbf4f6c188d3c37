/* rebase: makes the chunks of the kept manifests independent of all other chunks. An earlier release may have
 * stored a chunk as a difference to a chunk of a removed snapshot. That base, and the deleted data in it,
 * could then not be swept. So this module rewrites the chunk whole.
 *
 * Each file is replaced atomically, and no base is removed here: after a crash every chunk can be read.
 *
 * Threads: as the store's; blocks. */
#ifndef QUORATE_BACKUP_FORMAT_REBASE_H
#define QUORATE_BACKUP_FORMAT_REBASE_H

#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/manifest.h"

struct rebase_link;

/* The caller owns the memory, sets STORE, PROGRESS and CTX, and zeroes the rest. rebase_end() frees the
 * rest. */
struct rebase {
    struct chunk_store *store;
    void (*progress)(void *ctx, uint64_t chunks_done, uint64_t chunks_all); /* may be NULL */
    void *ctx;
    struct name_set named;
    struct rebase_link *link; /* the named chunks that are differences */
    size_t count, room;
};

/* Marks the chunks of M as kept. Errors: Q_IO, Q_NOMEM. */
int rebase_keep(struct rebase *r, const struct manifest *m, struct error *e);
/* If RV is 0, rewrites the chunks, and removes those that are damaged; call chunk_store_sync() before
 * removing a base. Otherwise returns RV and writes nothing. Errors, after which some chunks may be rewritten:
 * Q_NO_SPACE, Q_IO, Q_NOMEM. */
int rebase_end(struct rebase *r, int rv, struct error *e);
/* Stores every difference of STORE whole, durably. Reads each chunk. Errors: as rebase_end(). */
int rebase_all(struct chunk_store *store, struct error *e);

#endif
