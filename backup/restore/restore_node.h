/* restore_node: makes the data directory of a node of a new cluster, from backups or from an SQLite file. No
 * node runs in that directory meanwhile.
 *
 * The source stays unchanged. DIR has a marker file (cluster/directory/restoring.h) until it is complete, so
 * quorated and a second restore refuse the directory of an interrupted restore. A failed restore leaves DIR
 * empty. */
#ifndef QUORATE_BACKUP_RESTORE_RESTORE_NODE_H
#define QUORATE_BACKUP_RESTORE_RESTORE_NODE_H

#include "backup/restore/restore_database.h"
#include "cluster/transport/peers.h"
#include "env/crypt/crypt_dir.h"

enum { RESTORE_NAME_MAX = 256 };

struct restore_node {
    struct env *env;
    struct reporter *reporter;
    /* Makes the private directory DIR durably, unless it exists. */
    int (*make_dir)(const char *dir, struct error *e);
    /* Deletes all in DIR but the names in KEPT, which ends with NULL. Returns false if something else is
     * left. */
    bool (*empty_dir)(const char *dir, const char *const kept[]);
    /* This callback opens a directory like crypt_dir_open(), with the operator's master key if there is one.
     * If this field is NULL, the restored directory is not encrypted. */
    int (*open_dir)(void *ctx, const char *dir, enum crypt_dir_use use, struct crypt_dir *ret_dir,
                    struct error *e);
    void *ctx;
    /* The opened backups to restore from. If NULL, the source is the SQLite file FROM. */
    struct restore_database *database;
    const char *from; /* the path of the SQLite file to restore from */
    const char *dir;  /* the target directory, which must be empty; created if it is missing */
    uint64_t id;
    const struct peers_member *members;
    unsigned count;
    /* The new cluster's name; NULL: the name in the backup, or "quorate" for a file. */
    const char *cluster_name;
    uint64_t instructions_max; /* The new cluster's --sql-instructions limit; 0 selects the default. */
    bool foreign_keys;
    /* If true, a database restored from a backup is read again, to verify its digest. */
    bool scan;
    /* If true, FROM may be the file of a node whose rows no longer match its checksums. */
    bool accepts_changes;
    struct restore_notes *notes; /* Warnings that do not stop the restore are added to this list. */
    /* The restore returns its results in the next fields. */
    uint64_t at_index, at_term;
    char name[RESTORE_NAME_MAX]; /* the name of the new cluster */
    bool encrypted;
    /* The remaining fields are private to this module. */
    /* The file system interface and the SQLite VFS for all files in the target directory. */
    struct crypt_dir files;
    /* True if the target directory was empty, so that this restore made all files in it. */
    bool made;
    uint64_t file_bytes, read_bytes;
};

/* Creates a node's data directory DIR from backups or from the SQLite file FROM. The call blocks. Errors:
 * Q_NOT_FOUND if FROM does not exist; Q_CONFLICT if DIR is not empty, or FROM is in use or has data in its
 * WAL; Q_INVALID if FROM is empty, or the new cluster would stop enforcing foreign keys; Q_MISMATCH if FROM
 * has changed since a node wrote it; those of the callbacks, restore_database_make(), store_adopt()
 * and seed_make(). */
[[nodiscard]] int restore_node_run(struct restore_node *r, struct error *e);

/* True if PATH is a file of an encrypted node. Only a restore into a directory can read it. */
bool restore_is_encrypted(const char *path);

/* After a restore from backups, tells how the new cluster's id was derived: true if from the chosen backup
 * (as with --index), false if from the restored content (as with --at and --before). All members must be
 * restored in the same way to get the same id. */
bool restore_is_of_one_backup(const struct restore_database *d);

#endif
