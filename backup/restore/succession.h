/* succession: chooses among the histories of a directory of backups (backup_place.h) the one that a restore
 * or a check means.
 *
 * A history succeeds another if a restore or a recovery began it after the other's last write, under the same
 * cluster name, and the other's cluster has not run since (format/neighbours.h). The history that began last
 * is the present one if it succeeds all others. Otherwise they compete, and only the operator knows which is
 * real. So do two places with one id: a copy of the cluster has written to one of them. A folder that began
 * empty under another name than the directory's own history has another database, and does not count.
 *
 * A history continues the log indexes of the moment that it was restored from. So an index or a backup's name
 * selects a history only if no other one contains it.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_RESTORE_SUCCESSION_H
#define QUORATE_BACKUP_RESTORE_SUCCESSION_H

#include "backup/restore/restore_point.h"

/* Sets RET_DIR to CONFIG->dir, or to the folder in it that has the history NAMED, a value of --history. If
 * NAMED is NULL, chooses the history for TARGET: a backup's name means the directory itself, and for a time,
 * the histories that began later do not count. CONFIG->owner must be NULL. Errors: Q_CONFLICT, with the
 * values for --history, if histories compete, another one contains the index, or NAMED is ambiguous; those of
 * backup_place_list_histories(). */
[[nodiscard]] int succession_find(const struct backup_place_config *config, const char *named,
                                  const struct restore_target *target, char ret_dir[WHOLE_FILE_PATH_MAX],
                                  struct error *e);

#endif
