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

/* Sets RET_FOLDER to the folder of CONFIG->dir that has the history for TARGET, or to BACKUP_PLACE_TOP. A
 * backup's name means the directory itself. For a time, the histories that began later do not count.
 * CONFIG->owner must be NULL. Errors: Q_CONFLICT histories compete, or another one contains the index, with
 * the values for --history; those of backup_place_list_histories(). */
[[nodiscard]] int succession_choose(const struct backup_place_config *config,
                                    const struct restore_target *target,
                                    char ret_folder[BACKUP_PLACE_FOLDER_MAX], struct error *e);
/* Checks that BACKUP_PLACE_TOP may stand for CONFIG->dir itself. If that is a history's folder, the name
 * belongs to the history in the directory above, so an index that was printed for that one may be meant.
 * Errors: Q_CONFLICT the history above contains the index of TARGET; those of backup_place_list_histories().
 */
[[nodiscard]] int succession_check_top(const struct backup_place_config *config,
                                       const struct restore_target *target, struct error *e);

#endif
