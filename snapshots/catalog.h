/* catalog: lists, reads and writes the manifests of a directory, the files
 * DIR/manifests/<index>-<term>.manifest. It does not check that their chunks exist.
 *
 * The file of a backup that needs differences (difference.h), or follows such a file, has version 2:
 *    8 bytes  "QRTMANI2"
 *    bytes    the manifest, with its own hash
 *   32 bytes  SHA-256 of all before it
 * Earlier releases would sweep the differences and their bases, but none of them removes a chunk while there
 * is a manifest that it cannot read.
 *
 * Threads: any thread, one at a time per object; calls block. One object per directory; catalog_read() needs
 * none. */
#ifndef QUORATE_SNAPSHOTS_CATALOG_H
#define QUORATE_SNAPSHOTS_CATALOG_H

#include "base/whole_file.h"
#include "snapshots/chunks/history_mark.h"
#include "snapshots/chunks/name_set.h"

enum { CATALOG_FILE_MAX = 64 }; /* size of a file name, including the terminating zero */

struct catalog_entry {
    uint64_t index, term; /* from the file name */
    bool damaged;         /* True if the file is invalid or unreadable. The fields below are then 0. */
    struct history_mark mark;
    /* Unix time of the last write, by the leader's clock. For a backup without writes, MADE_MS. */
    uint64_t time_ms;
    uint64_t made_ms; /* by the clock of NODE, which may be wrong; it does not date the content */
    uint64_t node, snapshot_bytes;
    uint32_t chunks;
    uint8_t digest[MANIFEST_DIGEST_BYTES], hash[CHUNK_NAME_BYTES];
};

typedef int catalog_visitor(void *ctx, const struct manifest *m, struct error *e);

struct catalog {
    /* Read-only for other modules. Sorted by index, then term. Each save or remove changes it. */
    struct catalog_entry *entry;
    unsigned count;
    bool has_differences; /* True if a file of version 2 has been read. */
    /* Private. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    size_t room;
    struct error *e; /* while the directory is listed: receives the first failure to add a name */
    int failed;
    catalog_visitor *each; /* the callback of catalog_each(), or NULL */
    void *ctx;
};

/* Returns false if TEXT is not the file name of a manifest. */
bool catalog_parse_name(const char *text, uint64_t *ret_index, uint64_t *ret_term);
/* Returns the entry that a catalog would list for M. */
struct catalog_entry catalog_entry_of(const struct manifest *m);

/* Creates DIR/manifests if necessary (DIR must exist), removes files that a crash left half written, and
 * reads each manifest once. A damaged manifest is listed as damaged; one that another process removes
 * meanwhile is not listed. With READS the catalog is read-only, and another process may write: nothing is
 * created or removed. Errors: Q_NOT_FOUND if READS and DIR/manifests does not exist; Q_IO, Q_NOMEM,
 * Q_NO_SPACE. */
[[nodiscard]] int catalog_open(struct env *env, const char *dir, bool reads, struct catalog **ret_catalog,
                               struct error *e);
void catalog_close(struct catalog *c); /* NULL is fine */
/* Calls EACH for every manifest in DIR, until it fails; M is borrowed. Errors: Q_CORRUPT if a manifest is
 * damaged; those of catalog_open() and of EACH. */
[[nodiscard]] int catalog_each(struct env *env, const char *dir, catalog_visitor *each, void *ctx,
                               struct error *e);
/* Adds the chunks of every manifest in DIR to NAMES. Errors: those of catalog_each(). */
[[nodiscard]] int catalog_add_names(struct env *env, const char *dir, struct name_set *names,
                                    struct error *e);

/* NULL if there is none. Borrowed until the next save or remove. */
const struct catalog_entry *catalog_find(const struct catalog *c, uint64_t index, uint64_t term);
/* The same for the newest entry up to INDEX whose manifest can be read. */
const struct catalog_entry *catalog_up_to(const struct catalog *c, uint64_t index);

/* Returns Q_MISMATCH if the manifests belong to more than one history. Older releases or copied files can
 * cause that. */
[[nodiscard]] int catalog_check_one_history(const struct catalog *c, struct error *e);

/* False if its file is known to be gone: another process may have removed it since it was listed. */
bool catalog_has_file(const struct catalog *c, uint64_t index, uint64_t term);

/* The caller closes RET_M with manifest_close(). Errors: Q_NOT_FOUND; Q_CORRUPT, Q_MISMATCH and Q_TOO_BIG as
 * in manifest_decode(), with the file's path; Q_CORRUPT if the manifest has another index or term; Q_IO,
 * Q_NOMEM. */
[[nodiscard]] int catalog_load(struct catalog *c, uint64_t index, uint64_t term, struct manifest *ret_m,
                               struct error *e);
/* Like catalog_load(), but without a catalog object, so another thread may use one meanwhile. */
[[nodiscard]] int catalog_read(struct env *env, const char *dir, uint64_t index, uint64_t term,
                               struct manifest *ret_m, struct error *e);
/* Reads the newest undamaged manifest of DIR, and no older one. Errors: Q_NOT_FOUND if there is none; Q_IO,
 * Q_NOMEM. */
[[nodiscard]] int catalog_read_newest(struct env *env, const char *dir, struct manifest *ret_m,
                                      struct error *e);
/* Saves M durably, and fills in its hash. Replaces a manifest of the same index and term. The chunks of M
 * must be durable already. With HAS_DIFFERENCES the file has version 2. Errors: those of manifest_encode();
 * Q_NO_SPACE, Q_IO. */
[[nodiscard]] int catalog_save(struct catalog *c, struct manifest *m, bool has_differences, struct error *e);
/* Removes a manifest durably; afterwards its chunks may be removed. A missing file is no error. Errors:
 * Q_IO. */
[[nodiscard]] int catalog_remove(struct catalog *c, uint64_t index, uint64_t term, struct error *e);

#endif
