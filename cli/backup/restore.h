/* restore: the directory of a node of a new cluster, out of a directory of backups or of a plain SQLite file.
 * No node runs meanwhile. It does not know the command line.
 *
 * What it reads stays as it is. DIR is marked (cluster/directory/restoring.h) until it is a node's: one that
 * was broken off is refused by quorated, and by a second restore. One that fails leaves DIR empty. */
#ifndef QUORATE_CLI_BACKUP_RESTORE_H
#define QUORATE_CLI_BACKUP_RESTORE_H

#include "backup/restore_database.h"
#include "cluster/transport/peers.h"
#include "env/crypt/crypt_dir.h"

enum { RESTORE_NAME_MAX = 256 };

struct restore {
    struct env *env;
    /* As crypt_dir_open(), with the operator's key, if there is one. NULL: DIR is plain. */
    int (*open_dir)(void *ctx, const char *dir, enum crypt_dir_use use, struct crypt_dir *ret_dir,
                    struct error *e);
    void *ctx;
    struct restore_database *database; /* open; NULL: FROM counts */
    const char *from;                  /* an SQLite file */
    const char *dir;                   /* must be empty, or is made */
    uint64_t id;
    const struct peers_member *members;
    unsigned count;
    const char *cluster_name;  /* NULL: that of the backup, or "quorate" */
    uint64_t instructions_max; /* 0: the default */
    bool foreign_keys;
    bool scan;                   /* read all of the content once more and compare it with its digest */
    struct restore_notes *notes; /* what did not match on the way, though the content is sound */
    /* What was made. */
    uint64_t at_index, at_term;
    char name[RESTORE_NAME_MAX]; /* of the new cluster */
    bool encrypted;
    /* Private: */
    struct crypt_dir files; /* for all files in DIR */
    bool made;              /* DIR was empty: what is in it now was made here */
};

/* Blocking. Errors: Q_NOT_FOUND there is no FROM; Q_CONFLICT DIR is not empty, or an SQLite file is in use or
 * lacks what is in its WAL; Q_INVALID it is empty; as OPEN_DIR, restore_database_make(), store_adopt() and
 * seed_make().
 */
int restore_run(struct restore *r, struct error *e);

/* Whether PATH is a file of an encrypted node. Only a restore into a directory can read it. */
bool restore_is_encrypted(const char *path);

/* After a run from backups: whether the new cluster is named after the backup, as --index names it, and not
 * after the content, as --at and --before name it. All members must be restored in the same way. */
bool restore_is_of_one_backup(const struct restore_database *d);

#endif
