/* rebase: makes the chunks that kept manifests name independent of all others. A chunk that an earlier
 * release stored as a difference to one of a removed snapshot would keep that one, and the deleted data in
 * it, from being swept. It is stored whole.
 *
 * Each file is replaced in one step, and no base is removed here: after a crash every chunk can be read.
 *
 * Threads: as the store's; blocks. */
#ifndef QUORATE_BACKUP_FORMAT_REBASE_H
#define QUORATE_BACKUP_FORMAT_REBASE_H

#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/manifest.h"

struct rebase_link;

/* Memory of the caller, which sets the first part; the rest begins as zeros, and is freed by rebase_end(). */
struct rebase {
    struct chunk_store *store;
    void (*progress)(void *ctx, uint64_t chunks_done, uint64_t chunks_all); /* may be NULL */
    void *ctx;
    struct name_set named;
    struct rebase_link *link; /* the named chunks that are differences */
    size_t count, room;
};

/* The chunks of M stay. Errors: Q_IO, Q_NOMEM. */
int rebase_keep(struct rebase *r, const struct manifest *m, struct error *e);
/* RC 0: writes the chunks again; chunk_store_sync() must follow before a base is removed. One that is damaged
 * is removed. Another RC is returned, and nothing is written. Errors, after which some are done: Q_NO_SPACE,
 * Q_IO, Q_NOMEM. */
int rebase_end(struct rebase *r, int rc, struct error *e);
/* Stores every difference of STORE whole, durably. Reads each chunk. Errors: as rebase_end(). */
int rebase_all(struct chunk_store *store, struct error *e);

#endif
