/* backup_target: a copy of the options that say where a node's backups go. A thread that waits for the
 * directory may outlive the node and its options.
 *
 * Threads: any thread; backup_target_open() blocks. */
#ifndef QUORATE_BACKUP_MAKE_BACKUP_TARGET_H
#define QUORATE_BACKUP_MAKE_BACKUP_TARGET_H

#include "backup/place/backup_place.h"
#include "env/mount_watch.h"

struct backup_target {
    struct env *files_env;
    char dir[WHOLE_FILE_PATH_MAX], credentials_file[WHOLE_FILE_PATH_MAX], key_file[WHOLE_FILE_PATH_MAX];
    struct mount_watch mounts;
};

/* CONFIG->owner is not used. MOUNT_TABLE is kept for mount_watch_init(); NULL: no mounts are watched. Errors:
 * Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int backup_target_init(struct backup_target *t, const struct backup_place_config *config,
                                     const char *mount_table, struct error *e);
/* As backup_place_open(). Errors: also those of mount_watch_check(). */
[[nodiscard]] int backup_target_open(const struct backup_target *t, const struct history_mark *owner,
                                     enum backup_use use, struct backup_place **ret_place, struct error *e);
/* Moves the history of OWNER away from the place CONTINUED. Errors: as backup_place_open(). */
[[nodiscard]] int backup_target_leave(const struct backup_target *t, const struct history_mark *owner,
                                      const char *continued, struct error *e);

#endif
