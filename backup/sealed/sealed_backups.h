/* sealed_backups: decides whether a backup directory, with its log archive, is encrypted, checks the key, and
 * initializes new directories. A directory is all plain or all encrypted. An encrypted directory also has:
 *
 *     DIR/keys/   backup_keys.h
 *     DIR/meta    a line of text. Releases without encryption refuse a directory that has this file.
 *                 Otherwise they would add plain backups, and prune the encrypted manifests as damaged
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_SEALED_SEALED_BACKUPS_H
#define QUORATE_BACKUP_SEALED_SEALED_BACKUPS_H

#include "base/env.h"

struct sealed_backups_config {
    struct env *below; /* kept */
    const char *dir;
    const char *key_file; /* NULL or "": the backups are not encrypted */
    bool creates;         /* if true, DIR and its keys are created if it has no backups yet */
    bool writes;          /* if false, nothing in DIR changes */
};

/* *RET_ENV is an encrypting env, which sealed_env_free() frees. It is NULL if there is no key and DIR is not
 * encrypted: then use BELOW directly. Errors, after which nothing has changed: Q_DENIED DIR is encrypted and
 * the key is missing or wrong, or DIR has plain backups and a key is given; Q_NOT_FOUND a key is given, DIR
 * holds no backups, and CREATES is false; Q_CONFLICT a key is given, and DIR is a node's; Q_CORRUPT its keys
 * are damaged or lost; those of master_key_read(). Also Q_IO, Q_NO_SPACE. */
[[nodiscard]] int sealed_backups_open(const struct sealed_backups_config *config, struct env **ret_env,
                                      struct error *e);

enum directory_kind {
    DIRECTORY_EMPTY,
    DIRECTORY_PLAIN_BACKUPS,
    DIRECTORY_SEALED_BACKUPS,
    DIRECTORY_PLAIN_NODE,
    DIRECTORY_ENCRYPTED_NODE,
};
/* Finds out what DIR holds from one of its files, not from its keyrings. Errors: Q_IO, Q_TOO_BIG. */
[[nodiscard]] int directory_kind(struct env *env, const char *dir, enum directory_kind *ret_kind,
                                 struct error *e);

/* Call it before using DIR as a node's data directory: a node would treat backups as its snapshots, and
 * delete them. Errors: Q_MISMATCH DIR holds backups, and no files of a node. */
[[nodiscard]] int directory_refuse_backups(struct env *env, const char *dir, struct error *e);

#endif
