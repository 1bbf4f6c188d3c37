/* sweep: removes the chunks of a store that no kept manifest names, and that are not the base of a kept
 * chunk.
 *
 * The caller keeps every manifest that is still needed: those in the catalog, those being sent, and that of a
 * running take. It must have removed all other manifests durably.
 *
 * Threads: the same as for the store; calls block. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_SWEEP_H
#define QUORATE_SNAPSHOTS_CHUNKS_SWEEP_H

#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/manifest.h"
#include "snapshots/chunks/name_set.h"

/* The caller allocates this struct, sets the first two fields, and zeroes the rest. sweep_end() frees its
 * memory. */
struct sweep {
    struct chunk_store *store;
    struct reporter *reporter;
    struct name_set kept, needed; /* chunks; their differences and bases */
    struct buf
        unkept; /* names to remove, collected first because the set must not change while it is iterated */
};

/* Keeps the chunks of M. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int sweep_keep(struct sweep *w, const struct manifest *m, struct error *e);
/* If RV is 0, removes all chunks that are not kept, and stops at the first failure. Otherwise removes nothing
 * and returns RV. *RET_CHUNKS and *RET_BYTES count what was removed. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int sweep_end(struct sweep *w, int rv, uint64_t *ret_chunks, uint64_t *ret_bytes,
                            struct error *e);

#endif
