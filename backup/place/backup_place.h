/* backup_place: the location of the backups and of the log archive, as an env and a directory in it. It is a
 * local directory or an object store (backup/s3/bucket.h).
 *
 * Each history has a place of its own. If DIR has the backups or the archive of another history, as after a
 * restore or the loss of all disks, a history gets the folder DIR/<first 8 digits of its id>. A history
 * without an id uses the digits of the cluster id, and keeps that folder later. If a copy of its cluster
 * continues that folder, the history moves to the next higher number. Its first writer records its start in
 * each folder, and its cluster records its neighbours, both for succession.h.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_BACKUP_PLACE_BACKUP_PLACE_H
#define QUORATE_BACKUP_PLACE_BACKUP_PLACE_H

#include <limits.h>

#include "backup/format/backup.h"
#include "backup/format/history_start.h"
#include "backup/place/history_folder.h"

#define BACKUP_PLACE_TOP "."                                  /* in place of a folder: the directory itself */
enum { BACKUP_PLACE_FOLDER_MAX = HISTORY_FOLDER_DIGITS + 1 }; /* with the NUL */

/* The texts are borrowed until backup_place_open() returns. */
struct backup_place_config {
    struct env *env;              /* the plain files of this machine; kept */
    const char *dir;              /* as the operator has written it */
    const char *credentials_file; /* NULL or "": none */
    const char *key_file;         /* NULL or "": none */
    /* The position of the cluster whose place to open. NULL: open DIR itself, whichever history it has. */
    const struct history_mark *owner;
    /* The dir of a place whose archive has other entries than the owner's log; NULL: none. If the owner still
     * gets that place, its history moves. With BACKUP_CREATE that is recorded, and so holds for all nodes. */
    const char *continued;
    bool as_stored; /* for work on the keyrings: no key is checked, and nothing is encrypted or decrypted */
    bool as_file_owner; /* root uses another user's directory as that user (owner_env.h) */
};

struct backup_place {
    /* For backup_open() and the archive. Only the blocking file operations, clock and random may be used. */
    struct env *env;
    char dir[WHOLE_FILE_PATH_MAX];
    struct env *sealed; /* NULL: it is not encrypted */
    /* True if the configured directory has backups of other histories, too. Without an owner, the caller may
     * set it. */
    bool has_others;
    /* Set only if the place was opened for an owner. */
    struct history_mark backup, archive; /* where the backups and the archive here end; index 0: none */
    /* The folder that the history has left, because a copy of its cluster continued it there; "": none. */
    char left[WHOLE_FILE_PATH_MAX];
    /* Private. */
    char cluster_name[MANIFEST_NAME_MAX]; /* of the newest backup */
    struct env *objects;                  /* NULL: it is a directory */
    struct env *file_owner;               /* NULL: the process uses it as its own user */
    struct env *stored;                   /* ENV without encryption; NULL without an owner */
    struct buf neighbours;                /* for format/neighbours.h */
    bool is_shared; /* true if the configured directory has folders, or a record of some */
};

bool backup_place_is_object_store(const char *dir);
/* True if NAME has the form of a history's folder, or is BACKUP_PLACE_TOP. */
bool backup_place_is_history(const char *name);
/* Sets RET_FOLDER to the last part of DIR if that is a history's folder, and else to BACKUP_PLACE_TOP. */
void backup_place_folder_of(const char *dir, char ret_folder[BACKUP_PLACE_FOLDER_MAX]);
/* True if the last part of DIR is a history's folder. */
bool backup_place_is_folder(const char *dir);
/* Returns DIR, or its real path in BUFFER if only that shows DIR to be a history's folder, as for a symbolic
 * link. So a history has the same name however the operator reaches it. */
const char *backup_place_reveal_folder(const char *dir, char buffer[PATH_MAX]);
/* Changes nothing. Errors: Q_INVALID DIR is a malformed name of an object store, or DIR does not exist and
 * has the syntax that other tools use for a remote location. */
[[nodiscard]] int backup_place_check_name(const char *dir, struct error *e);

/* Errors: Q_INVALID, Q_DENIED a bad name or bad credentials; Q_CONFLICT new backups would be in a folder that
 * a node uses; Q_MISMATCH the owner's folder has another history, or DIR belongs to an unrelated cluster;
 * Q_TOO_BIG, Q_IO, Q_NOMEM; those of sealed_backups_open(). */
[[nodiscard]] int backup_place_open(const struct backup_place_config *config, enum backup_use use,
                                    struct backup_place **ret_place, struct error *e);
/* Records that the owner's cluster runs beside the other histories of the directory. Opening with
 * BACKUP_CREATE does that, too. PLACE must have an owner. Errors: those of neighbours_write(). */
[[nodiscard]] int backup_place_record_neighbours(const struct backup_place *place, struct error *e);
/* Returns the index at which the backups or the archive end, if it is not known yet whether that index is in
 * the history of OWNER (HISTORY_AHEAD). Otherwise returns 0. */
uint64_t backup_place_ahead(const struct backup_place *place, const struct history_mark *owner);
/* Checks that the snapshot M may be written to PLACE. COMMIT is the cluster's commit index, read after the
 * place was opened. Errors: Q_MISMATCH the place has another history. */
[[nodiscard]] int backup_place_check(const struct backup_place *place, const struct manifest *m,
                                     uint64_t commit, struct error *e);
/* " --history FOLDER", or "" if the directory has only one history. Histories reuse log indexes, so this
 * follows each index that is printed for a restore. */
struct history_option {
    char text[sizeof " --history " + HISTORY_FOLDER_DIGITS];
};
struct history_option backup_place_history_option(const struct backup_place *place);
/* True if a response of the object store has shown that it keeps deleted objects as old versions. */
bool backup_place_keeps_versions(const struct backup_place *place);
/* Close everything that was opened in PLACE first. Accepts NULL. */
void backup_place_close(struct backup_place *place);

/* Calls EACH for every history's folder below the directory. NEWEST is the folder's newest backup, or NULL if
 * that cannot be read. CONFIG->owner must be NULL. Errors: as backup_place_open(). */
[[nodiscard]] int backup_place_list_folders(const struct backup_place_config *config,
                                            void (*each)(void *ctx, const char *dir,
                                                         const struct manifest *newest),
                                            void *ctx, struct error *e);

struct place_history {
    char folder[BACKUP_PLACE_FOLDER_MAX];
    bool is_readable; /* false with another key; the other fields are then zeros */
    struct history_id id;
    char cluster_name[MANIFEST_NAME_MAX]; /* "": it has no backup yet */
    struct history_start start;           /* zeros for the first history of the directory */
    uint64_t last_write_ms, last_index;
    bool has_backup; /* true if it has the backup that the caller has named */
};
/* Lists the histories of a directory that has folders of histories, and else none. That of the directory
 * itself comes first. INDEX and TERM name a backup; INDEX 0: none; TERM 0: any. The caller frees *RET_ALL.
 * CONFIG->owner must be NULL. Errors: as backup_place_open().
 */
[[nodiscard]] int backup_place_list_histories(const struct backup_place_config *config, uint64_t index,
                                              uint64_t term, struct place_history **ret_all,
                                              size_t *ret_count, struct error *e);
/* Finds out whether the cluster of the history in FOLDER has run while the history in OTHER existed. Either
 * may be BACKUP_PLACE_TOP. Errors: as backup_place_open(). */
[[nodiscard]] int backup_place_has_seen(const struct backup_place_config *config, const char *folder,
                                        const char *other, bool *ret_has_seen, struct error *e);

#endif
