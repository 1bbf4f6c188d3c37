/* claims: how backups and prunes share a directory that has no lock (env_ops.lockless). Each first writes a
 * claim, a file with names of chunks, and then reads the claims of the other kind. So of two that meet, at
 * least one sees the other, if a listing shows all that was written before it.
 *
 *     backup   claims its chunks to keep; fails if a prune has claimed one of them; lists the chunks that are
 *              there; writes the others and its manifest; checks that its claim is still there; drops it
 *     prune    claims the unnamed chunks to remove; reads the claims of backups, then the manifests; removes
 *              the chunks that are still unnamed; drops its claim
 *
 * A killed process leaves its claim. That of a backup is dropped by a prune after a day. That of a prune
 * counts for an hour: a prune stops using a claim after ten minutes, and clocks may differ by half an hour.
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

/* Memory of the caller, which sets the first part; the rest begins as zeros. */
struct claims {
    struct env *env;
    const char *dir;           /* of the backups; kept */
    struct chunk_store *store; /* of DIR; kept */
    char own[CLAIMS_NAME_MAX]; /* the file of claims_keep(); "": none */
};

/* From now on no prune removes a chunk of M, and the store knows which of them are there. Replaces an earlier
 * claim. Errors: Q_BUSY a prune is removing one; Q_CORRUPT a claim is damaged; Q_IO, Q_NOMEM. */
int claims_keep(struct claims *c, const struct manifest *m, struct error *e);
/* Whether the claim has held until now. Errors: Q_BUSY a prune has dropped it; Q_IO. */
int claims_check(const struct claims *c, struct error *e);
/* No claim is fine. After a failure it stays, as that of a killed process. */
void claims_drop(struct claims *c);

/* Removes the chunks that neither a manifest nor a claim names, and adds their number to *CHUNKS. First drops
 * the claims that are too old, and those of backups before the index DROP_BEFORE. Errors: Q_CORRUPT a
 * manifest or a claim is damaged; Q_IO, Q_NOMEM. */
int claims_sweep(struct claims *c, uint64_t drop_before, uint64_t *chunks, struct error *e);

#endif
