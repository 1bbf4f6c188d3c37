/* catalog: the manifests in a directory, as files DIR/manifests/<index>-<term>.manifest. It does not know
 * whether their chunks are there.
 *
 * Threads: any thread, one at a time per object; calls block. One object per directory; catalog_read() needs
 * none. */
#ifndef QUORATE_SNAPSHOTS_CATALOG_H
#define QUORATE_SNAPSHOTS_CATALOG_H

#include "base/whole_file.h"
#include "snapshots/chunks/history_mark.h"

enum { CATALOG_FILE_MAX = 64 }; /* a file's name, with its end */

struct catalog_entry {
    uint64_t index, term; /* as the file is called */
    bool damaged;         /* it is not what its name says, or cannot be read; the rest is 0 */
    struct history_mark mark;
    /* Unix time of its last write, by the leader's clock; of a backup without writes, MADE_MS. */
    uint64_t time_ms;
    uint64_t made_ms; /* by the clock of NODE, which may be wrong: it says nothing of the content */
    uint64_t node, snapshot_bytes;
    uint32_t chunks;
    uint8_t digest[MANIFEST_DIGEST_BYTES], hash[CHUNK_NAME_BYTES];
};

struct catalog {
    /* To be read: oldest first, by index, then term. Each save or remove changes it. */
    struct catalog_entry *entry;
    unsigned count;
    /* Private. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    size_t room;
    struct error *e; /* of the open that is running: the first failure of a listed name */
    int failed;
    void (*each)(void *ctx, const struct manifest *m); /* of catalog_each(); else NULL */
    void *ctx;
};

/* False: TEXT is not the name of a manifest's file. */
bool catalog_parse_name(const char *text, uint64_t *ret_index, uint64_t *ret_term);
/* As M would be listed. */
struct catalog_entry catalog_entry_of(const struct manifest *m);

/* Makes DIR/manifests if need be (DIR exists), removes what a crash left half written, and reads all
 * manifests once. A damaged one is listed as such, one that another process has removed meanwhile is not.
 * READS: only reads, while another process may write: nothing is made or removed. Errors: Q_NOT_FOUND READS,
 * and there is no DIR/manifests; Q_IO, Q_NOMEM, Q_NO_SPACE. */
int catalog_open(struct env *env, const char *dir, bool reads, struct catalog **ret_catalog, struct error *e);
void catalog_close(struct catalog *c); /* NULL is fine */
/* Calls EACH for every manifest that DIR has now; M is borrowed. Errors: Q_CORRUPT one is damaged; as
 * catalog_open(). */
int catalog_each(struct env *env, const char *dir, void (*each)(void *ctx, const struct manifest *m),
                 void *ctx, struct error *e);

/* NULL if there is none. Borrowed until the next save or remove. */
const struct catalog_entry *catalog_find(const struct catalog *c, uint64_t index, uint64_t term);

/* Errors: Q_MISMATCH the manifests are of more than one history, as older releases or copies can leave them.
 */
int catalog_check_one_history(const struct catalog *c, struct error *e);

/* False if its file is known to be gone: another process may have removed it since it was listed. */
bool catalog_is_there(const struct catalog *c, uint64_t index, uint64_t term);

/* RET_M is the caller's to manifest_close(). Errors: Q_NOT_FOUND; Q_CORRUPT, Q_MISMATCH, Q_TOO_BIG as
 * manifest_decode(), with the file's path; Q_CORRUPT it is of another index or term; Q_IO, Q_NOMEM. */
int catalog_load(struct catalog *c, uint64_t index, uint64_t term, struct manifest *ret_m, struct error *e);
/* The same without an object, beside one that another thread uses. RET_BYTES, if not NULL, is emptied and
 * gets the file's bytes. */
int catalog_read(struct env *env, const char *dir, uint64_t index, uint64_t term, struct buf *ret_bytes,
                 struct manifest *ret_m, struct error *e);
/* The newest manifest of DIR that is not damaged; reads no older one. Errors: Q_NOT_FOUND there is none;
 * Q_IO, Q_NOMEM. */
int catalog_read_newest(struct env *env, const char *dir, struct manifest *ret_m, struct error *e);
/* Durable when it returns; fills M's hash. Replaces one of the same index and term. Its chunks were made
 * durable before. Errors: as manifest_encode(); Q_NO_SPACE, Q_IO. */
int catalog_save(struct catalog *c, struct manifest *m, struct error *e);
/* Durable when it returns, so that its chunks may go then. Not there is fine. Q_IO. */
int catalog_remove(struct catalog *c, uint64_t index, uint64_t term, struct error *e);

#endif
