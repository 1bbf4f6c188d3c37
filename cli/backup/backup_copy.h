/* backup_copy: backs up the cluster's present database to a directory or an object store, and copies only the
 * chunks that are missing there. Calls block. Progress and notes go to standard error. */
#ifndef QUORATE_CLI_BACKUP_BACKUP_COPY_H
#define QUORATE_CLI_BACKUP_BACKUP_COPY_H

#include "backup/format/backup.h"
#include "cli/backup/whose.h"
#include "cli/terminal/args.h"
#include "clients/c/work_limit.h"

struct backup_copy {
    /* The parsed command line. The command must define PLACE_OPTIONS and PLACE_PLAIN_OPTION. */
    const struct args *args;
    struct client *client;
    struct env *env; /* the interface to the local file system */
    const char *dir;
    const char *from; /* The node to copy the backup from: "any", "follower", "leader", or a node's URL. */
    uint64_t rate;    /* the download limit in bytes per second; 0 means no limit */
    /* The time limit for the lock of the backup directory, and again for the node to take its snapshot. */
    struct work_limit limit;
    unsigned keep; /* the number of backups to keep; 0 keeps all */
    /* If true, all older backups and their archived log are removed after the new backup is made. The
     * directory must already contain backups. */
    bool purges;
    /* The backup must include this log index, as well as all entries committed before the backup began. */
    uint64_t min_index;
};

struct backup_made {
    /* The directory that has the new backup: the one that the user named, or a subfolder of it. */
    char dir[WHOLE_FILE_PATH_MAX];
    struct whose whose;
    uint64_t index, term, node;
    bool from_leader;
    /* True if the directory also has backups of another cluster, such as this one before a restore. */
    bool has_others;
    bool keeps_versions; /* true if the object store keeps old versions of deleted objects */
    uint64_t snapshot_bytes, fetched_bytes, elapsed_us;
    struct backup_totals totals;
    struct backup_prune prune;
};

/* Checks that FROM is a valid value for the field `from`. Errors: Q_INVALID. */
[[nodiscard]] int backup_copy_check_from(const char *from, struct error *e);
/* Makes the backup. Errors: those of place_open(), place_check_plain(), backup_open(), backup_begin() and
 * backup_prune(); Q_NO_LEADER, Q_UNKNOWN or Q_NOT_FOUND if no node provides a backup; Q_TIMEOUT. For a purge
 * also: Q_CORRUPT if damaged manifests remain; Q_MISMATCH if DIR has a backup that is ahead of the cluster. A
 * purge removes nothing before the new backup is durable. */
[[nodiscard]] int backup_copy_run(const struct backup_copy *config, struct backup_made *ret_made,
                                  struct error *e);

/* These functions report what a finished backup has copied and removed: as text, or as a JSON object that the
 * caller releases. */
void backup_made_print(const struct backup_made *made);
json_t *backup_made_json(const struct backup_made *made);

#endif
