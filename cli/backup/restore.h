/* restore: the directory of a node of a new cluster, out of a directory of backups or of a plain SQLite file.
 * No node runs meanwhile. It does not know the command line.
 *
 * What it reads stays as it is. DIR is marked (cluster/directory/restoring.h) until it is a node's: one that
 * was broken off is refused by quorated, and by a second restore. One that fails leaves DIR empty. */
#ifndef QUORATE_CLI_BACKUP_RESTORE_H
#define QUORATE_CLI_BACKUP_RESTORE_H

#include "cli/common/progress.h"
#include "cluster/transport/peers.h"

enum { RESTORE_NAME_MAX = 256, RESTORE_NOTE_MAX = 1024 };

struct restore {
    struct env *env;
    const char *from; /* a directory of backups, or an SQLite file */
    uint64_t index;   /* of the backup; 0: the newest that is not damaged */
    uint64_t term;    /* of the backup; 0: any */
    const char *dir;  /* must be empty, or is made */
    uint64_t id;
    const struct peers_member *members;
    unsigned count;
    const char *cluster_name; /* NULL: that of the backup, or "quorate" */
    bool foreign_keys;
    uint64_t instructions_max;
    bool scan; /* read all of the content once more and compare it with its digest */
    struct progress *progress;
    /* What was made. */
    uint64_t at_index, at_term;
    bool of_backup;              /* else of an SQLite file */
    char name[RESTORE_NAME_MAX]; /* of the new cluster */
    /* What did not match on the way, though the content is sound: one sentence, or "". */
    char note[RESTORE_NOTE_MAX];
    /* Private: */
    bool made; /* DIR was empty: what is in it now was made here */
};

/* Blocking. Errors: Q_NOT_FOUND there is no FROM, or no such backup; Q_CONFLICT DIR is not empty, or an
 * SQLite file is in use or lacks what is in its WAL; Q_INVALID it is empty; Q_CORRUPT what is damaged; as
 * backup_open(), store_adopt() and seed_make(). */
int restore_run(struct restore *r, struct error *e);

#endif
