/* claims: lets backups and prunes share a directory that has no lock (env_ops.lockless). Each first writes a
 * claim, a file with names of chunks, and then reads the claims of the other kind. If a backup and a prune
 * overlap, at least one sees the other, provided that a listing shows all files that were written before it.
 *
 *     backup   claims its chunks to keep; fails if a prune has claimed one of them; lists the chunks that are
 *              there; writes the others and its manifest; checks that its claim is still there; drops it
 *     prune    claims the unnamed chunks to remove; reads the claims of backups, then the manifests; removes
 *              the chunks that are still unnamed; drops its claim
 *
 * A backup's claim also keeps the differences of its chunks, but not their bases, which a purge must be able
 * to remove. Just before its manifest, the backup claims the differences and bases that it uses, in the same
 * way. A prune lists the chunks again after the manifests, and counts on no file that any prune has claimed:
 * else two prunes could each remove one of two differences of a chunk.
 *
 * A killed process leaves its claim. A prune drops a backup's claim after a day. A prune's claim is valid for
 * an hour: a prune stops using a claim after ten minutes, and clocks may differ by half an hour.
 *
 *     DIR/claims/TIME-INDEX-RANDOM.keep, .remove      TIME in Unix ms; INDEX of the backup, or 0
 *        8 bytes  "QRTCLAI1"
 *       32 bytes  for each chunk: its name
 *
 * Threads: as the store's; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_CLAIMS_H
#define QUORATE_BACKUP_FORMAT_CLAIMS_H

#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/manifest.h"

enum {
    CLAIMS_KEEP_MS = 24 * 60 * 60 * 1000,
    CLAIMS_REMOVE_MS = 60 * 60 * 1000,
    CLAIMS_REMOVING_MS = 10 * 60 * 1000,
    CLAIMS_NAME_MAX = 80,
};

/* The caller owns the memory, sets ENV, DIR and STORE, and zeroes the rest. */
struct claims {
    struct env *env;
    const char *dir;           /* of the backups; kept */
    struct chunk_store *store; /* of DIR; kept */
    char own[CLAIMS_NAME_MAX]; /* the file of claims_keep(); "": none */
};

/* Claims COUNT files for the backup of INDEX, so that no prune removes them, and makes the store list its
 * chunks. Replaces an earlier claim. Errors: Q_BUSY a prune is removing one of the chunks; Q_CORRUPT a claim
 * is damaged; Q_IO, Q_NOMEM. */
[[nodiscard]] int claims_keep(struct claims *c, uint64_t index, const struct chunk_name *names, size_t count,
                              struct error *e);
/* Checks that the claim still exists. Errors: Q_BUSY a prune has dropped it; Q_IO. */
[[nodiscard]] int claims_check(const struct claims *c, struct error *e);
/* Does nothing if there is no claim. If the removal fails, the claim stays, like that of a killed process. */
void claims_drop(struct claims *c);

/* Removes the files that neither a manifest nor a claim needs, and adds their number to *CHUNKS. The store
 * must be listed. First drops the claims that are too old, and those of backups before the index DROP_BEFORE.
 * Errors: Q_CORRUPT a manifest or a claim is damaged; Q_IO, Q_NOMEM. */
[[nodiscard]] int claims_sweep(struct claims *c, uint64_t drop_before, struct reporter *reporter,
                               uint64_t *chunks, struct error *e);

#endif
