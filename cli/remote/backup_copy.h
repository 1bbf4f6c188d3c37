/* backup_copy: backs up the cluster's present database to a directory or an object store, and copies only the
 * chunks that are missing there. Calls block. */
#ifndef QUORATE_CLI_REMOTE_BACKUP_COPY_H
#define QUORATE_CLI_REMOTE_BACKUP_COPY_H

#include "cli/remote/whose.h"
#include "clients/c/work_limit.h"

struct backup_copy {
    struct client *client;
    struct reporter *reporter;
    struct backup_place_config place; /* without an owner */
    bool accepts_plain;               /* if true, the backup may lack a key although the nodes encrypt */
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
    bool may_lack_writes; /* true if no leader has told which writes are acknowledged */
    /* True if the directory also has backups of another cluster, such as this one before a restore. */
    bool has_others;
    bool keeps_versions; /* true if the object store keeps old versions of deleted objects */
    uint64_t snapshot_bytes, fetched_bytes, elapsed_us;
    struct backup_totals totals;
    struct backup_prune prune;
};

/* Checks that FROM is a valid value for the field `from`. Errors: Q_INVALID. */
[[nodiscard]] int backup_copy_check_from(const char *from, struct error *e);
/* Makes the backup. Errors: Q_DENIED a node encrypts, and the backup has no key; those of
 * backup_place_open(), backup_open() and backup_run.h; Q_NO_LEADER, Q_UNKNOWN or Q_NOT_FOUND if no node
 * provides a backup; Q_TIMEOUT. A purge removes nothing before the new backup is durable. */
[[nodiscard]] int backup_copy_run(const struct backup_copy *config, struct backup_made *ret_made,
                                  struct error *e);

/* Returns the ids and the log position that tell which backup folder belongs to a node's cluster. OWN is the
 * object "quorate" of the node's /status. */
struct history_mark backup_copy_owner(const json_t *own);

#endif
