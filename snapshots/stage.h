/* stage: assembles a snapshot beside the database, from local chunks and from chunks that the caller fetches,
 * and then replaces the database with it.
 *
 *     stage_open, stage_step ... until scanned      finds and reuses local chunks
 *     stage_missing, stage_put ...                  adds the fetched chunks
 *     stage_verify ... until verified               reads each chunk back
 *     stage_finish, stage_close                     makes the snapshot durable and ready
 *     stage_swap                                    replaces the database, which must be closed
 *
 * The stage finds out which chunks the staging file DIR/stage/db.sqlite has by hashing it, so there is no
 * journal that could be wrong. However an attempt ends, the next attempt continues with the chunks that the
 * disk has kept, for the same snapshot or a later one.
 *
 * A chunk that is found in the staging file is written again before it counts. If a sync failed in an earlier
 * process, the page cache shows bytes that no later sync would save.
 *
 * The files in DIR/stage record the progress of an install:
 *     db.sqlite               the snapshot; incomplete unless a marker below exists
 *     <index>-<term>.ready    empty: the snapshot is complete and durable; a swap may have renamed it
 *     <index>-<term>.done     empty: the swap of this snapshot is complete
 *
 * The swap:
 *   1. Unlink the old database's -shm, -wal and -journal files, and sync the directory.
 *   2. Rename stage/db.sqlite to db.sqlite, and sync both directories.
 *   3. Rename .ready to .done.
 * At each point either the old or the new file is complete, and the swap can be repeated. The old file lacks
 * its WAL then, so the caller must have committed to the new one.
 *
 * Threads: any thread, one at a time per object; calls block. One object per directory. */
#ifndef QUORATE_SNAPSHOTS_STAGE_H
#define QUORATE_SNAPSHOTS_STAGE_H

#include "base/whole_file.h"
#include "snapshots/chunks/chunk_batch.h"
#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/delta.h"
#include "snapshots/chunks/manifest.h"

enum { STAGE_SYNC_CHUNKS = 64 }; /* chunks written between two syncs, so that no sync takes long */

struct stage_config {
    struct env *env;
    const char *dir;           /* the node's data directory; copied */
    const char *own_path;      /* the node's database, to reuse chunks from; copied; may be NULL */
    struct chunk_store *store; /* kept; may be NULL */
};

struct stage_progress {
    uint32_t chunks_all;
    uint32_t chunks_reused;  /* found in the staging file, the node's database or the store */
    uint32_t chunks_fetched; /* added by stage_put() */
    uint64_t bytes_fetched;  /* their size as received */
};

struct stage {
    struct stage_progress progress; /* read-only for other modules */
    /* Private. */
    struct env *env;
    struct manifest manifest;
    struct chunk_store *store;
    char stage[WHOLE_FILE_PATH_MAX], path[WHOLE_FILE_PATH_MAX]; /* the directory, and the file in it */
    struct env_file *file, *own;                                /* OWN may be NULL */
    uint8_t *state;                                             /* of each chunk */
    uint64_t *checks;                                           /* of each staged chunk: XXH3 of its bytes */
    bool has_leftovers;                   /* false if FILE has only zeros where chunks are missing */
    uint32_t scanned, expected, verified; /* the first chunk that is not scanned, prefetched, verified */
    uint32_t unsynced[STAGE_SYNC_CHUNKS]; /* written since the last sync */
    unsigned unsynced_count;
    uint8_t plain[CHUNK_BYTES], base[CHUNK_BYTES];
    struct chunk_batch batch;
};

/* Creates DIR/stage if necessary. A snapshot that was ready is no longer ready. M is copied. A missing or
 * unreadable database at OWN_PATH is no error. Errors: Q_IO, Q_NO_SPACE, Q_NOMEM. */
[[nodiscard]] int stage_open(const struct stage_config *config, const struct manifest *m,
                             struct stage **ret_stage, struct error *e);
void stage_close(struct stage *s); /* accepts NULL; the staging file is kept */

/* Looks for local copies of up to CHUNKS_MAX more chunks, and verifies each against its name. *RET_SCANNED is
 * true when the scan is complete. Errors: Q_NO_SPACE, Q_IO and Q_NOMEM may be retried; Q_MISMATCH if the
 * snapshot has a bad page or a chunk of the wrong length, so that the manifest is unusable. In this and the
 * following functions, chunks that a failed sync may have lost become missing again. */
[[nodiscard]] int stage_step(struct stage *s, unsigned chunks_max, bool *ret_scanned, struct error *e);
/* Finds the first missing chunk at or after FROM. Returns false if there is none. Call after the scan. */
bool stage_missing(const struct stage *s, uint32_t from, uint32_t *ret_chunk);
/* Computes the block sums of the local data at the offset of CHUNK, as the base for a delta. If *RET_HAS_BASE
 * is false there is no such data: request the whole chunk. Errors: Q_INVALID if there is no such chunk;
 * Q_IO. */
[[nodiscard]] int stage_base_sums(struct stage *s, uint32_t chunk, uint8_t ret_sums[DELTA_SUMS_BYTES],
                                  bool *ret_has_base, struct error *e);
/* Stages a received chunk, encoded or as a delta. Ignores a chunk that is staged already. Errors, after which
 * the chunk is not staged: Q_CORRUPT if it does not match the manifest; Q_MISMATCH as in stage_step();
 * Q_INVALID if there is no such chunk; Q_NO_SPACE, Q_IO; Q_CONFLICT if the delta does not produce the chunk
 * from the local base: request the whole chunk. */
[[nodiscard]] int stage_put(struct stage *s, uint32_t chunk, bool is_delta, const void *p, size_t n,
                            struct error *e);
/* Reads back up to CHUNKS_MAX more chunks. *RET_VERIFIED is true when all are verified. Errors: Q_CONFLICT if
 * a chunk is missing; Q_CORRUPT if a chunk reads back differently: it is missing again, and the verification
 * restarts; Q_IO. After the first two, stage_step() may find the missing chunks. */
[[nodiscard]] int stage_verify(struct stage *s, unsigned chunks_max, bool *ret_verified, struct error *e);
/* Verifies the remaining chunks, and makes the snapshot durable and ready. Errors: those of stage_verify();
 * Q_NOT_FOUND if the staging file was deleted; Q_NO_SPACE; Q_IO, which is final if a sync failed. */
[[nodiscard]] int stage_finish(struct stage *s, struct error *e);

/* Replaces the database with the staged snapshot. The database must stay closed until this returns 0. It may
 * be repeated after a crash at any point, and does nothing if the swap is complete. Errors: Q_NOT_FOUND if
 * the snapshot (INDEX, TERM) is neither ready nor the last one installed; nothing has changed then; Q_IO. */
[[nodiscard]] int stage_swap(struct env *env, const char *dir, uint64_t index, uint64_t term,
                             struct error *e);
/* Removes all files in DIR/stage, if it exists. Do not call it between the commit point of an install and its
 * end. Errors: Q_IO. */
[[nodiscard]] int stage_clear(struct env *env, const char *dir, struct error *e);
/* Durably replaces DIR/db.sqlite with the database FROM, which must be closed. FROM is NULL if the rename was
 * done already. A power failure may leave the old database without its WAL, so the caller must not need the
 * content of that WAL. Errors: Q_IO. */
[[nodiscard]] int stage_replace_database(struct env *env, const char *dir, const char *from, struct error *e);
/* Unlinks the -wal, -shm and -journal files of the database PATH, and with ITSELF the database too. A missing
 * file is no error. Errors: Q_IO. */
[[nodiscard]] int stage_unlink_database(struct env *env, const char *path, bool itself, struct error *e);

#endif
