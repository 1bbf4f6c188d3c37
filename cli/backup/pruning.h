/* pruning: backup_prune() with progress on standard error. */
#ifndef QUORATE_CLI_BACKUP_PRUNING_H
#define QUORATE_CLI_BACKUP_PRUNING_H

#include "backup/format/backup.h"

/* Removes old backups with backup_prune(), and returns its errors. Prints a note if damaged manifests prevent
 * the removal of chunks. */
[[nodiscard]] int pruning_run(struct backup *backup, struct backup_prune *prune, struct error *e);

#endif
