/* file_survey: reads the header of each file of a node, and says which files are encrypted, and with which
 * keys. A file is called stale if it is not encrypted with the newest key. While encryption is being turned
 * off (KEYRING_DECRYPTING), the stale files are instead those that are still encrypted.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_ENV_CRYPT_FILE_SURVEY_H
#define QUORATE_ENV_CRYPT_FILE_SURVEY_H

#include "base/buf.h"
#include "env/crypt/block_header.h"
#include "env/crypt/node_files.h"

/* Reads the header of the file PATH to find out whether the file is encrypted, and with which key. ENV must
 * not encrypt. The keyring RING may be NULL. Errors: those of env_open() and env_read(). */
[[nodiscard]] int file_identify(struct env *env, struct keyring *ring, const char *path,
                                struct file_identity *ret_identity, struct error *e);

/* A scan that finds out which key encrypts each file of a node. The owner allocates and zeroes this struct,
 * and sets the fields from ENV to ARE_SNAPSHOTS_DROPPED. */
struct file_survey {
    struct env *env; /* the underlying I/O interface, which does not encrypt */
    struct keyring *ring;
    const char *dir;
    bool at_start; /* true if the scan runs at startup, before any other part of the node */
    bool syncs;    /* true to sync directories, so that the results hold after a power loss */
    /* True if the node has no snapshot from before the newest key, so that no stale file belongs to one. */
    bool are_snapshots_dropped;

    /* file_survey_add() stores its results in the following fields. */
    struct keyring_summary keys;
    bool named[KEYRING_KEYS_MAX]; /* named[i] is true if a file is encrypted with keys.key[i]. */
    /* The numbers of unencrypted files, and of files that need re-encryption or decryption. Empty files and
     * those with a damaged header are not counted. */
    uint64_t plain, stale;
    bool stale_database, stale_snapshots;
    /* TO_COPY lists the files to re-encrypt or decrypt by copying, as NUL-terminated paths. Database files
     * are left out while the node starts. */
    struct buf to_copy;
    /* The error for an unencrypted file in a directory that should be fully encrypted. The operator must move
     * that file away. The code is Q_OK if there is no such file. */
    struct error obstacle;
};

/* Reads the headers of the snapshot chunks if CHUNKS is true, otherwise of all other files, and adds the
 * results to S. Deletes unused snapshot and temporary files instead of listing them for re-encryption or
 * decryption. Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int file_survey_add(struct file_survey *s, bool chunks, struct error *e);
/* Clears the results of the file scan S, so that it can run again. */
void file_survey_reset(struct file_survey *s);

#endif
