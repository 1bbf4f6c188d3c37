/* backup_place: where backups and the archive of the log are, as an env and a directory in it: a directory of
 * this machine, or an object store (env/objects/bucket.h). If an object store has the backups of another
 * cluster under its prefix, as after a restore, a cluster gets the folder PREFIX/<beginning of its id>.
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
    bool as_stored; /* for work on the keyrings: no key is checked, and nothing is encrypted or decrypted */
};

struct backup_place {
    /* For backup_open() and the archive. Only the blocking file operations, clock and random may be used. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    struct env *sealed; /* NULL: it is not encrypted */
    /* Private. */
    struct env *objects; /* NULL: it is a directory */
};

bool backup_place_is_object_store(const char *dir);
/* Changes nothing. Errors: Q_INVALID DIR is the malformed name of an object store, or it does not exist and
 * is written as other tools name a remote place. */
int backup_place_check_name(const char *dir, struct error *e);

/* Errors: Q_INVALID, Q_DENIED the name or the credentials; Q_CONFLICT new backups would be in a folder that a
 * node uses; Q_TOO_BIG, Q_IO, Q_NOMEM; those of sealed_backups_open(). */
int backup_place_open(const struct backup_place_config *config, enum backup_use use,
                      struct backup_place **ret_place, struct error *e);
/* Whether an answer of the object store has shown that deleted objects stay as old versions. */
bool backup_place_keeps_versions(const struct backup_place *place);
/* All that was opened there is closed. NULL is fine. */
void backup_place_close(struct backup_place *place);

/* Calls EACH for the folders of other clusters below the prefix of an object store, with the time of their
 * newest backup; 0: it cannot be read. CLUSTER_ID is NULL. Errors: as backup_place_open(). */
int backup_place_list_clusters(const struct backup_place_config *config,
                               void (*each)(void *ctx, const char *dir, uint64_t newest_ms), void *ctx,
                               struct error *e);

#endif
