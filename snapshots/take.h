/* take: takes a snapshot. It cuts the database file into chunks, adds the new chunks to the chunk store, and
 * saves the manifest in the catalog. It reads the file without SQLite. The caller keeps the file from
 * changing meanwhile, and supplies its log index.
 *
 *     take_new, take_step ... until copied     the file must not change
 *     take_finish                              the file may change again
 *     take_free
 *
 * A page that fails its checksum fails the take, because a bad page must not get a valid hash. The next sweep
 * removes the chunks of a take that failed, or that was freed before it finished.
 *
 * Threads: any thread, one at a time per take and its store; calls block. */
#ifndef QUORATE_SNAPSHOTS_TAKE_H
#define QUORATE_SNAPSHOTS_TAKE_H

#include "snapshots/catalog.h"
#include "snapshots/chunks/chunk_store.h"

struct take_config {
    struct env *env;
    const char *path; /* kept */
    uint64_t bytes;   /* bytes to read from the file: whole pages */
    struct chunk_store
        *store; /* kept; NULL: the take only names the chunks, and is not finished (in_place.h) */
    struct manifest manifest; /* copied: all but page_bytes, snapshot_bytes, chunks and hash */
};

struct take_progress {
    uint64_t bytes_done, bytes_all; /* of the snapshot */
    uint64_t chunks_new, bytes_new; /* chunks that the store lacked, and their stored size */
};

struct take {
    /* Read-only for other modules. CONFIG.MANIFEST lists the chunks taken so far, which a sweep must keep. */
    struct take_config config;
    struct take_progress progress;
    /* Private. */
    struct env_file *file;
    uint32_t chunks_all;
    struct buf encoded;
    uint8_t plain[CHUNK_BYTES];
};

/* Opens the file. Errors: Q_NOT_FOUND, Q_IO, Q_NOMEM; Q_INVALID if BYTES is not whole pages; Q_TOO_BIG. */
int take_new(const struct take_config *config, struct take **ret_take, struct error *e);
/* Takes up to CHUNKS_MAX more chunks. *RET_COPIED is true when all are taken, and the file is no longer
 * needed. Errors: Q_CORRUPT if a page fails its checksum or the file is too short; Q_NO_SPACE, Q_IO, Q_NOMEM.
 * After an error the take can only be freed. */
int take_step(struct take *t, unsigned chunks_max, bool *ret_copied, struct error *e);
/* Call after the last step. Makes the chunks durable, then saves the manifest. Errors: those of
 * catalog_save(). */
int take_finish(struct take *t, struct catalog *catalog, struct error *e);
void take_free(struct take *t); /* NULL is fine */

#endif
