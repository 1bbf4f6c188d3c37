/* stage: a snapshot that is put together beside the database, chunk by chunk, out of what is there and what
 * others send, until it can take the database's place. It does not know where chunks come from.
 *
 *     stage_open, stage_step ... until scanned      what is there is found and taken
 *     stage_missing, stage_put ...                  what is not is fetched
 *     stage_verify ... until verified               each chunk is read back
 *     stage_finish, stage_close                     complete and durable
 *     stage_swap                                    the switch, with the database closed
 *
 * What the staging file DIR/stage/db.sqlite holds of a snapshot is found by hashing it: there is no journal
 * that could be wrong. So whatever ends an attempt, the next one goes on with what the disk kept, for the
 * same snapshot or a later one.
 *
 * A chunk that it holds is written once more before it counts: if a sync failed in an earlier life, the page
 * cache shows bytes that no later sync would save.
 *
 * The names in DIR/stage say how far an installation is:
 *     db.sqlite               the snapshot; unfinished unless a name below says more
 *     <index>-<term>.ready    empty: the snapshot is complete and durable; a swap under way may have taken it
 *     <index>-<term>.done     empty: the snapshot of the last swap that is complete
 *
 * The swap: what SQLite keeps beside the old database (-wal, -shm, -journal) is unlinked, and that is made
 * durable, as it would be laid over the new one; stage/db.sqlite is renamed to db.sqlite; that is made
 * durable; .ready becomes .done. At each point either the old file is complete (without its WAL: the caller
 * has passed the point from where only the new one counts) or the new one is, and doing it again ends well.
 *
 * Threads: any thread, one at a time per object; calls block. One object per directory. */
#ifndef QUORATE_SNAPSHOTS_STAGE_H
#define QUORATE_SNAPSHOTS_STAGE_H

#include "base/whole_file.h"
#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/delta.h"
#include "snapshots/chunks/manifest.h"

enum { STAGE_SYNC_CHUNKS = 64 }; /* written chunks before a sync, so that none takes long */

struct stage_config {
    struct env *env;
    const char *dir;           /* of the node; copied */
    const char *own_path;      /* its database, whose chunks may be the same; copied. NULL: none */
    struct chunk_store *store; /* kept; NULL: none */
};

struct stage_progress {
    uint32_t chunks_all;
    uint32_t chunks_reused;  /* were in the staging file, the own database or the store */
    uint32_t chunks_fetched; /* were put */
    uint64_t bytes_fetched;  /* as they came */
};

struct stage {
    struct stage_progress progress; /* to be read */
    /* Private. */
    struct env *env;
    struct manifest manifest;
    struct chunk_store *store;
    char stage[WHOLE_FILE_PATH_MAX], path[WHOLE_FILE_PATH_MAX]; /* the directory, and the file in it */
    struct env_file *file, *own;                                /* OWN may be NULL */
    uint8_t *state;                                             /* of each chunk */
    uint32_t scanned, expected, verified;                       /* chunks before this one are */
    uint32_t unsynced[STAGE_SYNC_CHUNKS];                       /* written since the last sync */
    unsigned unsynced_count;
    struct buf encoded;
    uint8_t plain[CHUNK_BYTES], base[CHUNK_BYTES];
};

/* Makes DIR/stage if need be. A snapshot that was ready is not any more. M is copied. An own database that is
 * not there or cannot be read is no error. Errors: Q_IO, Q_NO_SPACE, Q_NOMEM. */
int stage_open(const struct stage_config *config, const struct manifest *m, struct stage **ret_stage,
               struct error *e);
void stage_close(struct stage *s); /* NULL is fine; what is staged stays */

/* Looks at up to CHUNKS_MAX more places. *RET_SCANNED: there are no more. Every chunk that is reused is
 * verified by its name. Errors: Q_NO_SPACE, Q_IO, Q_NOMEM: the same may be tried again, and chunks that a
 * failed sync may have lost are missing again, here as in all that follows; Q_MISMATCH the snapshot has a bad
 * page or a chunk of a wrong length: this manifest is of no use. */
int stage_step(struct stage *s, unsigned chunks_max, bool *ret_scanned, struct error *e);
/* The first missing chunk at or behind FROM; false when there is none. After the scan. */
bool stage_missing(const struct stage *s, uint32_t from, uint32_t *ret_chunk);
/* What a delta of CHUNK may be made against: sums of what stands in its place here. *RET_HAS_BASE: that is
 * anything at all; else ask for the whole chunk. Errors: Q_INVALID no such chunk; Q_IO. */
int stage_base_sums(struct stage *s, uint32_t chunk, uint8_t ret_sums[DELTA_SUMS_BYTES], bool *ret_has_base,
                    struct error *e);
/* A chunk that came, encoded or as a delta. One that is there already is ignored. Errors, and nothing is
 * written: Q_CORRUPT it is not what the manifest says; Q_MISMATCH as stage_step(); Q_INVALID no such chunk;
 * Q_NO_SPACE, Q_IO; Q_CONFLICT the delta does not make the chunk out of what is here: ask for the whole one.
 */
int stage_put(struct stage *s, uint32_t chunk, bool is_delta, const void *p, size_t n, struct error *e);
/* Reads up to CHUNKS_MAX more chunks back, when none is missing. *RET_VERIFIED: there are no more. Errors:
 * Q_CONFLICT a chunk is missing; Q_CORRUPT a chunk reads back differently: it is missing again, and the next
 * call begins anew; Q_IO. After the first two stage_step() may find what is missing. */
int stage_verify(struct stage *s, unsigned chunks_max, bool *ret_verified, struct error *e);
/* Verifies what is left to verify, and makes the snapshot durable and ready. Errors: as stage_verify();
 * Q_NO_SPACE; Q_IO: final if a sync failed. */
int stage_finish(struct stage *s, struct error *e);

/* The switch, with the database closed and not to be opened before it has returned 0; at any time again after
 * a crash, also when it is complete: then it does nothing. Errors: Q_NOT_FOUND neither is a snapshot of
 * (INDEX, TERM) ready nor was it put in place last, and nothing has changed; Q_IO. */
int stage_swap(struct env *env, const char *dir, uint64_t index, uint64_t term, struct error *e);
/* Removes all that DIR/stage holds; not there is fine. Not between the commit of an installation and its end.
 * Q_IO. */
int stage_clear(struct env *env, const char *dir, struct error *e);
/* Puts the database FROM, which nothing has open, in the place of DIR/db.sqlite, durably; NULL: what is there
 * is the new one already. The old one is left without its WAL if the power goes in between: the caller must
 * be able to do without the old database, or without the content of its WAL. Q_IO. */
int stage_replace_database(struct env *env, const char *dir, const char *from, struct error *e);
/* Unlinks what SQLite keeps beside the database PATH, and with ITSELF the file. Not there is fine. Q_IO. */
int stage_unlink_database(struct env *env, const char *path, bool itself, struct error *e);

#endif
