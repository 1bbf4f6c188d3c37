/* backup: a directory with the backups of one history. It has chunks and manifests like a node's data
 * directory, in a location that the operator chooses. The caller fetches the chunks.
 *
 *     DIR/lock        held by the only process that may change the directory
 *     DIR/chunks      chunk_store.h, difference.h
 *     DIR/manifests   catalog.h
 *     DIR/log         archive.h
 *     DIR/claims      claims.h: in an object store (env_ops.lockless), in place of the lock
 *     DIR/whole       in an object store: an empty file, which marks that there are no old_differences.h
 *
 * A backup exists while its manifest exists. The manifest is written after all chunks are durable, and is
 * deleted before them. An interrupted run leaves only chunks that no manifest names: the next backup uses
 * them, and backup_prune() or backup_make_room() removes them. So wherever a run is interrupted, a backup is
 * complete or absent. A reader needs no lock: while a manifest exists, no prune has removed its chunks.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_BACKUP_H
#define QUORATE_BACKUP_FORMAT_BACKUP_H

#include "backup/format/bases.h"
#include "backup/format/claims.h"
#include "base/whole_file.h"
#include "snapshots/catalog.h"
#include "snapshots/chunks/chunk_batch.h"
#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/delta.h"

/* A time counts as in the future if it is ahead of this machine's clock by more than this. */
enum { BACKUP_CLOCKS_DIFFER_MS = 60000 };

struct backup_totals {
    uint32_t chunks_all, chunks_new; /* in the manifest; written since backup_begin() */
    uint64_t bytes_new;              /* stored size of the new chunks */
};

struct backup {
    /* The caller may set this before backup_begin(), unless it will remove all older backups. */
    bool stores_differences;
    /* The caller may read these fields. */
    struct catalog *catalog;    /* the existing backups */
    struct chunk_store *chunks; /* for assembling a snapshot */
    struct backup_totals totals;
    /* Private. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    struct env_file *lock; /* NULL: opened to read, or the env has no locks */
    struct claims claims, base_claims;
    struct manifest manifest; /* of the backup that is being made */
    struct manifest before;   /* the newest intact manifest at backup_begin(); no chunks: there is none */
    struct bases bases;
    struct chunk_batch *batch; /* NULL until backup_begin() */
    struct buf encoded;
    uint8_t plain[CHUNK_BYTES];
};

enum backup_use {
    BACKUP_CREATE, /* creates DIR if it is missing, but not its parent */
    BACKUP_WRITE,  /* DIR must hold backups; else Q_NOT_FOUND, and DIR is unchanged */
    /* As BACKUP_WRITE, but read-only: for any number of readers, also on read-only storage and while a writer
     * runs. The caller must not begin or prune a backup. */
    BACKUP_READ,
};
/* Errors: Q_CONFLICT another process has DIR open to write, or DIR is the directory of a node; Q_NOT_FOUND,
 * Q_IO, Q_NOMEM, Q_NO_SPACE. */
[[nodiscard]] int backup_open(struct env *env, const char *dir, enum backup_use use,
                              struct backup **ret_backup, struct error *e);
void backup_close(struct backup *b); /* NULL is fine */

/* Begins a backup of the snapshot with the manifest M, which is copied. Chunks that any earlier attempt left
 * are reused. A difference to a lost chunk counts as missing.
 * Errors: Q_MISMATCH the existing backups belong to another history; Q_CONFLICT this backup
 * exists with all its chunks (if it lacks some, it is completed); Q_CORRUPT, Q_IO the existing files cannot
 * be read; Q_BUSY as claims_keep(); Q_NOMEM. */
[[nodiscard]] int backup_begin(struct backup *b, const struct manifest *m, struct error *e);
/* Finds the first missing chunk at or after FROM. Returns false if there is none. */
bool backup_find_missing(const struct backup *b, uint32_t from, uint32_t *ret_chunk);
/* Stores a chunk, which is encoded or a delta. Ignores a chunk that is already stored. Errors, after which
 * the chunk is not stored: Q_CORRUPT it does not match the manifest; Q_CONFLICT the delta does not produce
 * the chunk, so fetch the whole chunk; Q_NO_SPACE, Q_IO, after which earlier chunks may be missing too;
 * Q_NOMEM. */
[[nodiscard]] int backup_put(struct backup *b, uint32_t chunk, bool is_delta, const void *p, size_t n,
                             struct error *e);

struct backup_piece {
    uint32_t chunk;
    bool is_delta;
    const void *p;
    size_t n;
    struct error failed; /* the result; code Q_OK if the chunk is stored */
};
/* Like backup_put() for each of at most CHUNK_BATCH_MAX pieces, but hashes them together, which is faster. */
void backup_put_many(struct backup *b, struct backup_piece *pieces, unsigned count);
/* Computes the sums of the base for a delta of CHUNK (delta.h). The base is the chunk at the same position in
 * the previous backup. Returns false if there is no base, or it is damaged: then fetch the whole chunk. */
bool backup_base_sums(struct backup *b, uint32_t chunk, uint8_t ret_sums[DELTA_SUMS_BYTES]);
/* Completes the backup, makes it durable, and reads its manifest back. Errors: Q_CONFLICT a chunk is missing;
 * Q_BUSY a chunk or the manifest has been removed or was not stored, so begin again; Q_NO_SPACE, Q_IO,
 * Q_NOMEM. */
[[nodiscard]] int backup_commit(struct backup *b, struct error *e);
/* Call it after Q_NO_SPACE. Removes the chunks that interrupted attempts have left, which belong neither to a
 * backup nor to the backup in progress. Returns true if it removed some: then continue with
 * backup_find_missing() from chunk 0. */
bool backup_make_room(struct backup *b);

/* The next two functions look for chunks by their names, and read none. */
/* *RET_HAS is false if the backup ENTRY lacks a chunk, or is gone. Errors: Q_IO, Q_NOMEM, Q_TOO_BIG. */
[[nodiscard]] int backup_has_chunks(struct backup *b, const struct catalog_entry *entry, bool *ret_has,
                                    struct error *e);
/* Checks the newest backup in DIR whose manifest can be read, and no other manifest. Errors: Q_NOT_FOUND
 * there is none, or it lacks a chunk; Q_IO, Q_NOMEM, Q_TOO_BIG. */
[[nodiscard]] int backup_check_newest(struct env *env, const char *dir, uint64_t *ret_index, struct error *e);

/* A prune removes all but the newest KEEP backups, and the backups made before BEFORE_MS (Unix time), but
 * never the newest backup. A damaged manifest does not count as a backup, and is removed with the older
 * backups. While a damaged manifest remains, its chunks are unknown, so no chunk is removed.
 *
 * Before a prune removes a backup, it verifies the oldest backup that stays, except for the chunks that all
 * removed backups have, too. */
struct backup_prune {
    unsigned keep;      /* 0: no limit */
    uint64_t before_ms; /* 0: no limit */
    /* Without locks, the chunks of an unfinished backup stay for a day. If true, they are removed at once,
     * unless that backup is newer than all others. A process that is still making it gets Q_BUSY from
     * backup_commit(). */
    bool purge;
    struct reporter *reporter;
    /* Results. */
    unsigned backups;       /* removed backups */
    unsigned kept;          /* remaining backups */
    unsigned damaged;       /* remaining damaged manifests; if not 0, no chunk was removed */
    uint64_t chunks, bytes; /* removed chunks; BYTES stays 0 in an object store */
    uint64_t log_objects;   /* removed objects of the archive */
};
/* Afterwards the directory durably has only the chunks that the remaining backups name (rebase.h), and only
 * the log entries after the oldest backup. After an error some files may have been removed: repeat the call
 * to continue. Errors: Q_MISMATCH the backups belong to two histories, and none is removed; Q_CORRUPT, also
 * if the oldest backup that would stay is damaged, and none is removed; Q_BUSY for a purge, as
 * rebase_check(); Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int backup_prune(struct backup *b, struct backup_prune *prune, struct error *e);

/* backup_verify() reads all backups of a directory, and reports damage. It changes nothing, unless
 * REMOVE_DAMAGED is set; the directory must then be open to write.
 *
 * A chunk that several backups share at the same position is read once. Besides each chunk's name, the
 * checksum of each page is checked, which shows that the snapshot was intact when it was taken. A backup that
 * is pruned meanwhile is skipped. */
struct backup_verify {
    /* Called for each damage, with the backup, the problem and the file. Shared damage is reported once. */
    void (*damage)(void *ctx, const struct error *what);
    /* Called after each backup, the newest first. WHOLE is true if it can be restored. May be NULL. */
    void (*backup)(void *ctx, const struct catalog_entry *entry, bool whole);
    void *ctx;
    struct reporter *reporter; /* gets a step after each chunk */
    /* If true, damaged chunks are removed, so that the next backup which needs them fetches them again. */
    bool remove_damaged;
    /* Results. */
    unsigned backups, damaged_backups;
    /* True if there was no backup yet, and another process is making the first one or has just made it. */
    bool being_made;
    uint64_t chunks_read, bytes_read;
    uint64_t chunks_damaged, chunks_removed; /* a lost chunk counts as damaged, but not as removed */
};

/* Returns 0 also if it finds damage. A file that can be opened but not read counts as damaged. Errors: Q_IO a
 * file cannot be opened or removed; Q_NOMEM. */
[[nodiscard]] int backup_verify(struct backup *b, struct backup_verify *verify, struct error *e);
/* Reads the newest backup. If RET_REMOVED is not NULL, removes the chunks whose bytes are wrong, and counts
 * them: the caller has that snapshot, and completes the backup again. A file that cannot be read stays,
 * because it may be intact. Errors: Q_CORRUPT it is damaged, also if a removal fails; those of
 * backup_verify(). */
[[nodiscard]] int backup_verify_newest(struct backup *b, struct reporter *reporter, uint64_t *ret_removed,
                                       struct error *e);

#endif
