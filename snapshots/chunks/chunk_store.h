/* chunk_store: chunks as files DIR/chunks/<64 hexadecimal digits>, encoded (chunk.h). It also reads those
 * that earlier releases stored as the difference to another one (chunk_over.h). It knows which ones it has
 * from memory; it does not know which ones are needed.
 *
 * A chunk's content is durable before its name is there; its name is after chunk_store_sync(). So power loss
 * leaves of each chunk all or nothing. What the disk did to one later is found when it is decoded: the reader
 * removes it, and the next one that needs it puts it again.
 *
 * Threads: any thread, one at a time per object; calls block. One object per directory; chunk_store_read()
 * needs none. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_CHUNK_STORE_H
#define QUORATE_SNAPSHOTS_CHUNKS_CHUNK_STORE_H

#include "base/whole_file.h"
#include "snapshots/chunks/name_set.h"

enum { CHUNK_STORE_WAITING = 32, CHUNK_STORE_AHEAD = 32 };

struct chunk_store {
    /* To be read. */
    struct name_set names;
    bool listed; /* else NAMES is empty, and the store is taken to have every chunk */
    /* Private. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    struct { /* files that are written and wait for their sync: the first one of them pays for all */
        struct chunk_name name;
        struct env_file *file;
        bool replaces; /* an older file of the chunk, which stays if this one fails */
    } waiting[CHUNK_STORE_WAITING];
    unsigned waiting_count;
    bool reads;      /* somebody else's files: they stay as they are */
    bool unsynced;   /* names may have been made since the last sync, also by an earlier process */
    struct error *e; /* of the open that is running: the first failure of a listed name */
    int failed;
};

/* Makes DIR/chunks if need be (DIR exists), removes what a crash left half written, lists the names. READS:
 * only reads, while another process may write: nothing is made, removed or synced, and nothing may be put;
 * without DIR/chunks there are no chunks. An object store (env_ops.lockless) is not listed yet. Errors: Q_IO,
 * Q_NOMEM, Q_NO_SPACE, Q_TOO_BIG. */
int chunk_store_open(struct env *env, const char *dir, bool reads, struct chunk_store **ret_store,
                     struct error *e);
void chunk_store_close(struct chunk_store *s); /* NULL is fine */
/* Lists the names again; no chunk waits for chunk_store_sync(). Errors: as chunk_store_open(). */
int chunk_store_list(struct chunk_store *s, struct error *e);

bool chunk_store_has(const struct chunk_store *s, const struct chunk_name *name);
/* ENCODED was made by chunk_encode(), or has passed chunk_decode(). Does nothing if the name is there. Files
 * are synced some at a time: after a failure any of those that were put since the last chunk_store_sync() may
 * be missing, and the store says so. Errors: Q_NO_SPACE, Q_IO, Q_NOMEM. */
int chunk_store_put(struct chunk_store *s, const struct chunk_name *name, const void *encoded, size_t n,
                    struct error *e);
/* Stores a chunk that is a difference again, whole. Until the next chunk_store_sync(), and after a failure,
 * the old file may count, and needs its base. Errors: as chunk_store_get() and chunk_store_put(). */
int chunk_store_make_whole(struct chunk_store *s, const struct chunk_name *name, struct error *e);
/* All that was put is durable. Q_NO_SPACE; Q_IO: final, as after any failed sync. */
int chunk_store_sync(struct chunk_store *s, struct error *e);
/* RET_ENCODED is emptied first and gets the encoded chunk, whichever way it is stored. It is anything until
 * chunk_decode() has taken it. Errors: Q_NOT_FOUND; Q_CORRUPT its file is longer than any chunk's, or what it
 * is a difference to is damaged or gone; Q_IO, Q_NOMEM. */
int chunk_store_get(struct chunk_store *s, const struct chunk_name *name, struct buf *ret_encoded,
                    struct error *e);
/* The chunk is read soon, after those that were expected before it; CHUNK_STORE_AHEAD of them are enough. */
void chunk_store_expect(const struct chunk_store *s, const struct chunk_name *name);
/* Whether RC, of reading a chunk, says that an object store did not serve the request: that is no damage. */
bool chunk_store_is_away(const struct chunk_store *s, int rc);
/* As chunk_store_get(), from DIR without an object, beside one that another thread uses. */
int chunk_store_read(struct env *env, const char *dir, const struct chunk_name *name, struct buf *ret_encoded,
                     struct error *e);
/* Whether RC, of reading a chunk or a manifest that is kept, says that it is damaged, lost or unreadable: the
 * snapshot is of no use then. Else memory was lacking, or the process ends. */
bool chunk_store_is_damage(int rc);
/* Not there is fine. What is removed may come back by a power loss before the next chunk_store_sync(). Of a
 * store that was opened to read only the name is forgotten. Q_IO. */
int chunk_store_remove(struct chunk_store *s, const struct chunk_name *name, struct error *e);
/* What the chunk is stored as a difference to; *RET_IS_OVER false: nothing. Errors: Q_NOT_FOUND, Q_IO. */
int chunk_store_base(struct chunk_store *s, const struct chunk_name *name, bool *ret_is_over,
                     struct chunk_name *ret_base, struct error *e);
/* Whether it cannot be made any more, because something is gone of what it is stored as a difference to.
 * Opens its file, and those; one that cannot be read is not gone. */
bool chunk_store_is_broken(struct chunk_store *s, const struct chunk_name *name);
/* Bytes of the file. Q_NOT_FOUND, Q_IO. */
int chunk_store_bytes(struct chunk_store *s, const struct chunk_name *name, uint64_t *ret_bytes,
                      struct error *e);

#endif
