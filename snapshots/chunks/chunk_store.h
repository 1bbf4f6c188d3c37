/* chunk_store: stores encoded chunks (chunk.h) as the files DIR/chunks/<64 hexadecimal digits>. In backups,
 * some of the files are differences (difference.h). Releases up to 0.2 stored a difference (chunk_over.h)
 * under the chunk's own name: this module reads those. It keeps the set of names in memory. sweep.h decides
 * which files are still needed.
 *
 * A chunk's content is durable before its file gets its name, and the name is durable after
 * chunk_store_sync(). So after a power failure each chunk is either complete or absent. Later damage is
 * detected when the chunk is decoded: the reader removes it, and the next writer that needs it puts it again.
 *
 * Threads: any thread, one at a time per object; calls block. One object per directory. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_CHUNK_STORE_H
#define QUORATE_SNAPSHOTS_CHUNKS_CHUNK_STORE_H

#include "base/reporter.h"
#include "base/whole_file.h"
#include "snapshots/chunks/chunk.h"
#include "snapshots/chunks/name_set.h"

enum { CHUNK_STORE_WAITING = 32, CHUNK_STORE_AHEAD = 32 };

/* Reports that DONE of ALL chunks are handled. VERB, such as "removed", is static. */
static inline void chunk_report(struct reporter *r, const char *verb, uint64_t done, uint64_t all)
{
    reporter_step(r, (struct reporter_step){.unit = "chunks",
                                            .done = verb,
                                            .units = done,
                                            .bytes = done * CHUNK_BYTES,
                                            .bytes_total = all * CHUNK_BYTES});
}

struct chunk_store {
    /* Read-only for other modules. */
    struct name_set names; /* of the files */
    uint64_t bytes_read;   /* by chunk_store_get() and chunk_store_get_file() */
    bool listed;           /* If false, NAMES is empty and the store is assumed to have every chunk. */
    bool is_shared; /* True if another process may change the files, so that NAMES can be out of date. */
    bool has_loss;  /* True if new listings did not bring a missing chunk back. */
    /* Private. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    struct { /* written files that wait for their sync; after the first sync the others are cheap */
        struct chunk_name name;
        struct env_file *file;
        bool replaces; /* True if the chunk has an older file, which stays if this one fails. */
    } waiting[CHUNK_STORE_WAITING];
    unsigned waiting_count;
    bool reads;      /* True if the store is read-only. */
    bool unsynced;   /* True if the directory may have unsynced changes, also from an earlier process. */
    struct error *e; /* while the directory is listed: receives the first failure to add a name */
    int failed;
};

/* Creates DIR/chunks if necessary (DIR must exist), removes files that a crash left half written, and lists
 * the names. With READS the store is read-only, and another process may write: nothing is created, removed or
 * synced, no chunk may be put, and a missing DIR/chunks counts as empty. An object store (env_ops.lockless)
 * is not listed until chunk_store_list(). Errors: Q_IO, Q_NOMEM, Q_NO_SPACE, Q_TOO_BIG. */
[[nodiscard]] int chunk_store_open(struct env *env, const char *dir, bool reads,
                                   struct chunk_store **ret_store, struct error *e);
void chunk_store_close(struct chunk_store *s); /* NULL is fine */
/* Lists the names again. No chunk may be waiting for chunk_store_sync(). Errors: those of
 * chunk_store_open(). */
[[nodiscard]] int chunk_store_list(struct chunk_store *s, struct error *e);

/* True if the chunk has a file under its own name, or a difference and its base. */
bool chunk_store_has(const struct chunk_store *s, const struct chunk_name *name);
/* ENCODED must come from chunk_encode(), or have passed chunk_decode(). Does nothing if the store has the
 * name. Files are synced in groups: after a failure, any chunk that was put since the last chunk_store_sync()
 * may be missing, which chunk_store_has() then reports. Errors: Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int chunk_store_put(struct chunk_store *s, const struct chunk_name *name, const void *encoded,
                                  size_t n, struct error *e);
/* Like chunk_store_put(), but for any file, and replaces a file of that name. */
[[nodiscard]] int chunk_store_put_file(struct chunk_store *s, const struct chunk_name *name,
                                       const void *bytes, size_t n, struct error *e);
/* Rewrites a chunk that is stored as a difference as a whole chunk. Until the next chunk_store_sync(), and
 * after a failure, the old file may remain, so its base must be kept. Errors: those of chunk_store_get() and
 * chunk_store_put(). */
[[nodiscard]] int chunk_store_make_whole(struct chunk_store *s, const struct chunk_name *name,
                                         struct error *e);
/* Makes all chunks that were put durable. Errors: Q_NO_SPACE; Q_IO, which is final like any failed sync. */
[[nodiscard]] int chunk_store_sync(struct chunk_store *s, struct error *e);
/* Empties RET_ENCODED and reads the encoded chunk into it, from the file of its own name. The bytes are
 * unverified until chunk_decode() accepts them. Errors: Q_NOT_FOUND; Q_CORRUPT if the file is too long for a
 * chunk, or its base is damaged or missing; Q_IO, Q_NOMEM. */
[[nodiscard]] int chunk_store_get(struct chunk_store *s, const struct chunk_name *name,
                                  struct buf *ret_encoded, struct error *e);
/* Like chunk_store_get(), but returns the bytes of the file as they are. */
[[nodiscard]] int chunk_store_get_file(struct chunk_store *s, const struct chunk_name *name,
                                       struct buf *ret_bytes, struct error *e);
/* Hints that the chunk will be read soon, after the chunks of earlier hints. It is enough to stay
 * CHUNK_STORE_AHEAD chunks ahead. */
void chunk_store_prefetch(const struct chunk_store *s, const struct chunk_name *name);
/* True if RV, the result of reading a chunk, means that an object store is unavailable. That is not
 * damage. */
bool chunk_store_is_unavailable(const struct chunk_store *s, int rv);
/* A missing chunk is no error. A power failure before the next chunk_store_sync() may undo the removal. A
 * read-only store only forgets the name. Errors: Q_IO. */
[[nodiscard]] int chunk_store_remove(struct chunk_store *s, const struct chunk_name *name, struct error *e);
/* Sets *RET_IS_OVER if the chunk is stored as a difference, and then RET_BASE to the name of its base.
 * Errors: Q_NOT_FOUND, Q_IO. */
[[nodiscard]] int chunk_store_base(struct chunk_store *s, const struct chunk_name *name, bool *ret_is_over,
                                   struct chunk_name *ret_base, struct error *e);
/* True if the chunk cannot be reconstructed, because it or a base in its chain of differences is missing.
 * Opens those files; an unreadable file does not count as missing. */
bool chunk_store_is_broken(struct chunk_store *s, const struct chunk_name *name);
/* Returns the size of the chunk's file. Errors: Q_NOT_FOUND, Q_IO. */
[[nodiscard]] int chunk_store_bytes(struct chunk_store *s, const struct chunk_name *name, uint64_t *ret_bytes,
                                    struct error *e);

#endif
