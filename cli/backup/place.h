/* place: opens the backups that a command names, with the encryption key and the credentials that the
 * command's options specify. */
#ifndef QUORATE_CLI_BACKUP_PLACE_H
#define QUORATE_CLI_BACKUP_PLACE_H

#include "backup/restore/succession.h"
#include "cli/terminal/args.h"
#include "clients/c/cluster_view.h"

/* Each command that calls place_open() must have these options in its option table. */
#define PLACE_OPTIONS                                                                                        \
    {"backup-key-file", ARGS_TEXT, "FILE",                                                                   \
     .help = "master key of encrypted backups (or set QUORATE_BACKUP_KEY_FILE)"},                            \
        {"backup-credentials", ARGS_TEXT, "FILE",                                                            \
         .help = "keys for an object store, or role:eks, role:ecs or role:ec2 (or set AWS_ACCESS_KEY_ID "    \
                 "and so on)"}

/* Each command that calls place_open_history() must have this option in its option table. */
#define PLACE_HISTORY_OPTION                                                                                 \
    {"history", ARGS_TEXT, "FOLDER",                                                                         \
     .help = "use the history in this subfolder of the backups; . is the directory itself"}

/* Each command that calls place_check_plain() must have this option in its option table. */
#define PLACE_PLAIN_OPTION                                                                                   \
    {"plain", .help = "write the backup without encryption, although the nodes encrypt"}

/* True if a backup would be unencrypted although the command line A does not ask for that with --plain. */
bool place_lacks_key(const struct args *a);
/* Checks that an unencrypted backup of the cluster in VIEW may go to DIR. Errors: Q_DENIED if a node
 * encrypts its files or its backups. */
[[nodiscard]] int place_check_plain(const struct cluster_view *view, const char *dir, struct error *e);

/* Returns the configuration that opens DIR with the credentials of the command line A, and without a key. */
struct backup_place_config place_config(const struct args *a, struct env *env, const char *dir);

/* Opens the backups in DIR. Restored or new clusters keep their backups in subfolders of DIR; this function
 * lists those on standard error. Errors: as backup_place_open(). */
[[nodiscard]] int place_open(const struct args *a, struct env *env, const char *dir, enum backup_use use,
                             struct backup_place **ret_place, struct error *e);
/* Checks the value of --history, if it is given. Errors: Q_INVALID. */
[[nodiscard]] int place_check_history(const struct args *a, struct error *e);
/* Opens the history of DIR that --history names, or else that succession_choose() finds for TARGET.
 * RET_FOLDER, if not NULL, gets its name for --history. Errors: Q_CONFLICT two histories have that name;
 * those of these two and of place_open(). */
[[nodiscard]] int place_open_history(const struct args *a, struct env *env, const char *dir,
                                     const struct restore_target *target, enum backup_use use,
                                     struct backup_place **ret_place,
                                     char ret_folder[BACKUP_PLACE_FOLDER_MAX], struct error *e);
/* Adds "history_folder" to OBJECT: the value of --history that goes with the log indexes of PLACE. */
void place_put_history(const struct backup_place *place, json_t *object);
/* Lists on standard error the subfolders in which restored or new clusters have their backups. */
[[nodiscard]] int place_note_folders(const struct backup_place_config *config, struct error *e);

/* Lists on standard error the subfolders of DIR with the backups of named databases. Ignores read errors. */
void place_note_databases(const struct args *a, struct env *env, const char *dir);

/* Returns the ids and the log position that tell which backup folder belongs to a node's cluster. OWN is the
 * object "quorate" of the node's /status. */
struct history_mark place_owner(const json_t *own);
/* Like place_open(), but opens the folder of DIR to which a running cluster writes its backups, and lists no
 * other folders. OWNER, from place_owner(), identifies that cluster. If OWNER is NULL, this is the same as
 * place_open(). */
[[nodiscard]] int place_open_for(const struct args *a, struct env *env, const char *dir,
                                 const struct history_mark *owner, enum backup_use use,
                                 struct backup_place **ret_place, struct error *e);

#endif
