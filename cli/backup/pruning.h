/* pruning: backup_prune() with progress on standard error. */
#ifndef QUORATE_CLI_BACKUP_PRUNING_H
#define QUORATE_CLI_BACKUP_PRUNING_H

#include "backup/format/backup.h"

/* Notes it if damaged manifests keep the chunks from being removed. Errors: as backup_prune(). */
int pruning_run(struct backup *backup, struct backup_prune *prune, struct error *e);

#endif
