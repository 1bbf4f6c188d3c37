/* backup_place: where backups and the archive of the log are, as an env and a directory in it.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_NODE_BACKUP_PLACE_H
#define QUORATE_NODE_BACKUP_PLACE_H

#include "snapshots/backup.h"

/* The texts are borrowed until backup_place_open() returns. */
struct backup_place_config {
    struct env *env;              /* the plain files of this machine; kept */
    const char *dir;              /* as the operator has written it */
    const char *credentials_file; /* NULL or "": none */
    const char *key_file;         /* NULL or "": none */
    const uint8_t *cluster_id;    /* of the cluster that writes there; NULL: unknown */
};

struct backup_place {
    /* For backup_open() and the archive. Only the blocking file operations, clock and random may be used. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
};

/* Errors: Q_TOO_BIG, Q_NOMEM. */
int backup_place_open(const struct backup_place_config *config, enum backup_use use,
                      struct backup_place **ret_place, struct error *e);
/* All that was opened there is closed. NULL is fine. */
void backup_place_close(struct backup_place *place);

#endif
