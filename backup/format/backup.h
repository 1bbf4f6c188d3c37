/* backup: a directory of backups of one history: chunks and manifests as in a node's directory, wherever an
 * operator wants them. It does not know nodes, nor how chunks come here.
 *
 *     DIR/lock        held by the process that may change something, so that two do not meet
 *     DIR/chunks      chunk_store.h
 *     DIR/manifests   catalog.h
 *     DIR/log         archive/archive.h
 *     DIR/claims      claims.h: in an object store (env_ops.lockless), in place of the lock
 *     DIR/whole       in an object store: an empty file, which says that no chunk is a difference
 *
 * A backup exists while its manifest exists. The manifest is written after all chunks are durable, and is
 * deleted before them. An interrupted run leaves only chunks that no manifest names: the next backup uses
 * them, and backup_prune() or a full disk removes them. So however a run ends, and at
 * whatever point, a backup is whole or absent. A reader needs no lock: a backup whose manifest is
 * still there has lost nothing to a prune.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_BACKUP_H
#define QUORATE_BACKUP_FORMAT_BACKUP_H

#include "backup/format/claims.h"
#include "base/whole_file.h"
#include "snapshots/catalog.h"
#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/delta.h"

/* A time that is later than this machine's clock by more is in the future. */
enum { BACKUP_CLOCKS_DIFFER_MS = 60000 };

struct backup_totals {
    uint32_t chunks_all, chunks_new; /* of the manifest; put since backup_begin() */
    uint64_t bytes_new;              /* of those, as they are stored */
};

struct backup {
    /* To be read. */
    struct catalog *catalog;    /* the backups that are there */
    struct chunk_store *chunks; /* for putting a snapshot together */
    struct backup_totals totals;
    /* Private. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    struct env_file *lock; /* NULL: it only reads, or there are no locks */
    struct claims claims;
    struct manifest manifest; /* of the backup that is being made */
    struct manifest before;   /* the newest whole one when it was begun; no chunks: there is none */
    struct buf encoded;
    uint8_t plain[CHUNK_BYTES], base[CHUNK_BYTES];
};

enum backup_use {
    BACKUP_CREATE, /* makes DIR if need be, but not the directory above it */
    BACKUP_WRITE,  /* one that is there; Q_NOT_FOUND: DIR holds no backups, and stays as it is */
    /* The same for any number of readers, also where nothing can be written, and beside a writer. Nothing
     * in DIR changes, and nothing may be begun or pruned. */
    BACKUP_READ,
};
/* Errors: Q_CONFLICT another process has it open (but not to read), or it is the directory of a node;
 * Q_NOT_FOUND, Q_IO, Q_NOMEM, Q_NO_SPACE. */
int backup_open(struct env *env, const char *dir, enum backup_use use, struct backup **ret_backup,
                struct error *e);
void backup_close(struct backup *b); /* NULL is fine */

/* A new backup, of the snapshot that M names, which is copied; what an earlier attempt at any snapshot left
 * counts. Opens each chunk of M that is here: one that is a difference to a lost one is removed, and missing
 * again. Errors: Q_MISMATCH the backups that are there are of another history; Q_CONFLICT this one is there
 * already, with all its chunks (one that lacks some is completed); Q_CORRUPT, Q_IO what is there cannot be
 * read; Q_BUSY as claims_keep(); Q_NOMEM. */
int backup_begin(struct backup *b, const struct manifest *m, struct error *e);
/* The first chunk at or behind FROM that is not here; false when there is none. */
bool backup_missing(const struct backup *b, uint32_t from, uint32_t *ret_chunk);
/* A chunk as it is encoded, or as a delta; one that is here already is ignored. Errors, and nothing is kept:
 * Q_CORRUPT it is not what the manifest says; Q_CONFLICT the delta does not make the chunk, ask for the whole
 * one; Q_NO_SPACE, Q_IO, then some that were put before may be missing; Q_NOMEM. */
int backup_put(struct backup *b, uint32_t chunk, bool is_delta, const void *p, size_t n, struct error *e);
/* What a delta of CHUNK (delta.h) may be made against: the sums of the one that the backup before has in its
 * place. False: there is none, or it is damaged; the whole chunk is wanted. */
bool backup_base_sums(struct backup *b, uint32_t chunk, uint8_t ret_sums[DELTA_SUMS_BYTES]);
/* The backup is there, and durable. Errors: Q_CONFLICT a chunk is missing; Q_BUSY without locks, another
 * process has removed one: begin again; Q_NO_SPACE, Q_IO. */
int backup_commit(struct backup *b, struct error *e);
/* After Q_NO_SPACE: removes the chunks that neither a backup nor the one that was begun names, as attempts
 * leave that were broken off. True: some have gone; go on with what is missing now, from chunk 0 on. */
bool backup_make_room(struct backup *b);

/* Which backups go: all but the newest KEEP; and those that were made before BEFORE_MS (Unix time), but never
 * the newest one. A manifest that is damaged is no backup; it goes with the older ones. While one is among
 * those that stay it is unknown which chunks it names: then no chunk goes. */
struct backup_prune {
    unsigned keep;      /* 0: no limit */
    uint64_t before_ms; /* 0: no limit */
    /* Without locks, the chunks of an unfinished backup stay for a day. With this they go at once, unless
     * that backup is newer than all others; a process that still makes it gets Q_BUSY from backup_commit().
     */
    bool purge;
    void (*progress)(void *ctx, uint64_t chunks_done,
                     uint64_t chunks_all); /* of those that are rewritten; may be NULL */
    void *ctx;
    /* What has happened. */
    unsigned backups;       /* that were removed */
    unsigned kept;          /* that are left */
    unsigned damaged;       /* manifests among them: chunks were not looked at */
    uint64_t chunks, bytes; /* that were removed; BYTES stays 0 in an object store */
    uint64_t log_objects;   /* of the archive, that were removed */
};
/* Afterwards the directory durably has only the chunks that the remaining backups name (chunks/rebase.h),
 * and only the log entries behind the oldest one.
 * After an error some may have gone: the same again goes on. Errors: Q_MISMATCH the backups are of two
 * histories, and none goes; Q_NO_SPACE, Q_IO, Q_NOMEM, Q_CORRUPT. */
int backup_prune(struct backup *b, struct backup_prune *prune, struct error *e);

/* Reads all that a directory of backups holds, and names what is damaged. It changes nothing, unless it is
 * told to remove what is damaged: then the backup is open to write.
 *
 * A chunk that several backups share at the same place is read once. Besides each chunk's name, the checksum
 * of each page is looked at: the snapshot was sound when it was taken. A backup that is pruned meanwhile does
 * not count. */
struct backup_verify {
    /* For each damage: which backup, what is wrong, in which file. What several share is told once. */
    void (*damage)(void *ctx, const struct error *what);
    /* After each backup, the newest first: whether it can be restored. May be NULL. */
    void (*backup)(void *ctx, const struct catalog_entry *entry, bool whole);
    /* After each chunk: how many bytes of all snapshots are looked at by now, of how many. May be NULL. */
    void (*progress)(void *ctx, uint64_t bytes_done, uint64_t bytes_all);
    void *ctx;
    /* Chunks that are damaged are removed, so that the next backup which needs them fetches them again. */
    bool remove_damaged;
    /* What was found. */
    unsigned backups, damaged_backups;
    bool being_made; /* no backup was there yet: another process is making the first one, or has just done so
                      */
    uint64_t chunks_read, bytes_read;
    uint64_t chunks_damaged, chunks_removed; /* one that was lost is damaged, but not removed */
};

/* 0 also when damage was found: a file that can be opened but not read is damaged, too. Errors: Q_IO a file
 * cannot be opened, or not be removed; Q_NOMEM. */
int backup_verify(struct backup *b, struct backup_verify *verify, struct error *e);

#endif
