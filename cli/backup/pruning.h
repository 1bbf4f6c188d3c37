/* pruning: backup_prune() with progress on standard error. */
#ifndef QUORATE_CLI_BACKUP_PRUNING_H
#define QUORATE_CLI_BACKUP_PRUNING_H

#include "backup/format/backup.h"

/* Prunes BACKUP, with a note if damaged manifests keep chunks from removal. Errors: as backup_prune(). */
int pruning_run(struct backup *backup, struct backup_prune *prune, struct error *e);

#endif
