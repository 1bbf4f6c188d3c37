/* sweep: removes the chunks of a store that no kept manifest names, and that no kept chunk is stored as a
 * difference to. It does not know why a manifest is kept.
 *
 * Kept is all that anybody still needs: the manifests in the catalog, those of shipments, and the manifest
 * of a running take. A manifest that is not kept any more was durably removed before.
 *
 * Threads: as the store's; blocks. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_SWEEP_H
#define QUORATE_SNAPSHOTS_CHUNKS_SWEEP_H

#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/manifest.h"
#include "snapshots/chunks/name_set.h"

/* Memory of the caller, which sets the first part; the rest begins as zeros, and is freed by sweep_end(). */
struct sweep {
    struct chunk_store *store;
    bool whole; /* no chunk of STORE is a difference, as in a node's own: then none is read */
    struct name_set kept;
    struct buf doomed; /* names, one after the other: the store does not change while it is walked */
};

/* The chunks of M stay. Errors: Q_IO, Q_NOMEM. */
int sweep_keep(struct sweep *w, const struct manifest *m, struct error *e);
/* RC 0: removes all others, until one cannot be removed. Another RC is returned, and nothing is removed.
 * *RET_CHUNKS and *RET_BYTES: what was removed. Errors: Q_IO, Q_NOMEM. */
int sweep_end(struct sweep *w, int rc, uint64_t *ret_chunks, uint64_t *ret_bytes, struct error *e);

#endif
