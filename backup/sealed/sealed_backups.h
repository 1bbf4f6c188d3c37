/* sealed_backups: decides whether a directory of backups, with its archive of the log, is encrypted, checks
 * the key, and begins new directories. A directory is all plain or all encrypted. An encrypted one also has:
 *
 *     DIR/keys/   backup_keys.h
 *     DIR/meta    a line of text. Releases without encryption refuse a directory that has this name; else
 *                 they would add plain backups, and prune the manifests that they take for damaged
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_SEALED_SEALED_BACKUPS_H
#define QUORATE_BACKUP_SEALED_SEALED_BACKUPS_H

#include "base/env.h"

struct sealed_backups_config {
    struct env *below; /* kept */
    const char *dir;
    const char *key_file; /* NULL or "": the backups are to be plain */
    bool creates;         /* DIR and its keys are made if it has no backups yet */
    bool writes;          /* else nothing in DIR changes */
};

/* *RET_ENV is a sealed_env.h. It is NULL if BELOW is to be used as it is: there is no key, and DIR is not
 * encrypted. Errors, after which nothing has changed: Q_DENIED DIR is encrypted and the key is missing or
 * wrong, or DIR has plain backups and a key is given; Q_NOT_FOUND a key is given, DIR holds no backups, and
 * not CREATES; Q_CONFLICT a key is given, and DIR is a node's; Q_CORRUPT its keys are damaged or lost; those
 * of master_key_read(). Also Q_IO, Q_NO_SPACE. */
int sealed_backups_open(const struct sealed_backups_config *config, struct env **ret_env, struct error *e);
void sealed_backups_close(struct env *env); /* all its files are closed; NULL is fine */

enum directory_kind {
    DIRECTORY_EMPTY,
    DIRECTORY_PLAIN_BACKUPS,
    DIRECTORY_SEALED_BACKUPS,
    DIRECTORY_PLAIN_NODE,
    DIRECTORY_ENCRYPTED_NODE,
};
/* What DIR holds, by one of its files, and not by its keyrings. Errors: Q_IO, Q_TOO_BIG. */
int directory_kind(struct env *env, const char *dir, enum directory_kind *ret_kind, struct error *e);

/* Before DIR is used as a node's directory: a node would take backups for its snapshots, and delete them.
 * Errors: Q_MISMATCH DIR holds backups, and nothing of a node. */
int directory_refuse_backups(struct env *env, const char *dir, struct error *e);

#endif
