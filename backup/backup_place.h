/* backup_place: where backups and the archive of the log are, as an env and a directory in it: a directory of
 * this machine, or an object store (backup/s3/bucket.h).
 *
 * Each history has a place of its own. If DIR has the backups or the archive of another one, as after a
 * restore or the loss of all disks, a history gets the folder DIR/<first 8 digits of its id>. Without an id
 * it takes those of the cluster's id, and keeps that folder later.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_BACKUP_BACKUP_PLACE_H
#define QUORATE_BACKUP_BACKUP_PLACE_H

#include "backup/format/backup.h"

/* The texts are borrowed until backup_place_open() returns. */
struct backup_place_config {
    struct env *env;              /* the plain files of this machine; kept */
    const char *dir;              /* as the operator has written it */
    const char *credentials_file; /* NULL or "": none */
    const char *key_file;         /* NULL or "": none */
    /* The position of the cluster whose place is wanted. NULL: DIR itself, whichever history it has. */
    const struct history_mark *owner;
    bool as_stored; /* for work on the keyrings: no key is checked, and nothing is encrypted or decrypted */
};

struct backup_place {
    /* For backup_open() and the archive. Only the blocking file operations, clock and random may be used. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    struct env *sealed; /* NULL: it is not encrypted */
    /* If it was opened for an owner. */
    bool has_others;                     /* the configured directory has backups of other histories, too */
    struct history_mark backup, archive; /* where the backups and the archive here end; index 0: none */
    /* Private. */
    struct env *objects; /* NULL: it is a directory */
};

bool backup_place_is_object_store(const char *dir);
/* Changes nothing. Errors: Q_INVALID DIR is the malformed name of an object store, or it does not exist and
 * is written as other tools name a remote place. */
int backup_place_check_name(const char *dir, struct error *e);

/* Errors: Q_INVALID, Q_DENIED the name or the credentials; Q_CONFLICT new backups would be in a folder that a
 * node uses; Q_MISMATCH the owner's folder has another history, or DIR is that of an unrelated cluster;
 * Q_TOO_BIG, Q_IO, Q_NOMEM; those of sealed_backups_open(). */
int backup_place_open(const struct backup_place_config *config, enum backup_use use,
                      struct backup_place **ret_place, struct error *e);
/* The index at which the backups or the archive end, if it is not known yet whether that is in the history
 * of OWNER (HISTORY_AHEAD); else 0. */
uint64_t backup_place_ahead(const struct backup_place *place, const struct history_mark *owner);
/* Before the snapshot M is written there. COMMIT is the last index that the cluster has committed, as of a
 * moment after the place was opened. Errors: Q_MISMATCH the place has another history. */
int backup_place_check(const struct backup_place *place, const struct manifest *m, uint64_t commit,
                       struct error *e);
/* Whether an answer of the object store has shown that deleted objects stay as old versions. */
bool backup_place_keeps_versions(const struct backup_place *place);
/* All that was opened there is closed. NULL is fine. */
void backup_place_close(struct backup_place *place);

/* Calls EACH for the folders of histories below the directory, with their newest backup; NULL: it cannot be
 * read. OWNER is NULL. Errors: as backup_place_open(). */
int backup_place_list_folders(const struct backup_place_config *config,
                              void (*each)(void *ctx, const char *dir, const struct manifest *newest),
                              void *ctx, struct error *e);

#endif
