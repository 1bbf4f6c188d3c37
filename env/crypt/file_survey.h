/* file_survey: reads the header of each file of a node, and says which files are encrypted, and with which
 * keys. A file is stale if it is not as a new one would be: plain, or encrypted with the newest key.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_ENV_CRYPT_FILE_SURVEY_H
#define QUORATE_ENV_CRYPT_FILE_SURVEY_H

#include "base/buf.h"
#include "env/crypt/block_header.h"
#include "env/crypt/node_files.h"

/* ENV does not encrypt. RING may be NULL. Errors: those of env_open() and env_read(). */
int file_identify(struct env *env, struct keyring *ring, const char *path, struct file_identity *ret_identity,
                  struct error *e);

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct file_survey {
    struct env *env; /* one that does not encrypt */
    struct keyring *ring;
    const char *dir;
    bool at_start; /* no part of the node runs yet */
    bool syncs;    /* what it finds also holds after a power loss */

    /* To be read. */
    struct keyring_summary keys;
    bool named[KEYRING_KEYS_MAX]; /* a file has this one of KEYS */
    uint64_t plain, stale;        /* neither counts files that are empty, or have a damaged header */
    bool stale_database, stale_snapshots;
    struct buf to_copy;    /* paths, each with a NUL; at a start only those of small files */
    struct error obstacle; /* a stale file that stays; Q_OK: there is none */
};

/* Adds the chunks, or all other files, to S. Removes stale files that no part of the node uses or needs.
 * Errors: Q_IO, Q_NOMEM. */
int file_survey_add(struct file_survey *s, bool chunks, struct error *e);
/* S can be used again. */
void file_survey_reset(struct file_survey *s);

#endif
