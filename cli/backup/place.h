/* place: opens the backups that a command names, with the encryption key and the credentials that the
 * command's options specify. */
#ifndef QUORATE_CLI_BACKUP_PLACE_H
#define QUORATE_CLI_BACKUP_PLACE_H

#include "backup/restore/succession.h"
#include "cli/remote/whose.h"
#include "cli/terminal/args.h"

/* Each command that opens backups must have these options in its option table. */
#define PLACE_OPTIONS                                                                                        \
    {"backup-key-file", ARGS_TEXT, "FILE",                                                                   \
     .help = "master key of encrypted backups (or set QUORATE_BACKUP_KEY_FILE)"},                            \
        {"backup-credentials", ARGS_TEXT, "FILE",                                                            \
         .help = "keys for an object store, or role:eks, role:ecs or role:ec2 (or set AWS_ACCESS_KEY_ID "    \
                 "and so on)"}

/* Each command that chooses a history must have this option in its option table. */
#define PLACE_HISTORY_OPTION                                                                                 \
    {"history", ARGS_TEXT, "FOLDER",                                                                         \
     .help = "use the history in this subfolder of the backups; . is the directory itself"}

/* Each command that calls place_config_to_write() must have this option in its option table. */
#define PLACE_PLAIN_OPTION                                                                                   \
    {"plain", .help = "write the backup without encryption, although the nodes encrypt"}

/* Each command that calls place_wanted() or place_open_backups() must have this option in its option table.
 */
#define WHOSE_OPTION                                                                                         \
    {"backups-of", ARGS_TEXT, "NAME",                                                                        \
     .help = "the database that the backups belong to, if the command is for another one"}

struct backup_place_config place_config(const struct args *a, struct env *env, const char *dir);
/* The same for the backups of a running cluster: with --plain, there is no key. Errors: Q_INVALID. */
[[nodiscard]] int place_config_to_write(const struct args *a, struct env *env, const char *dir,
                                        struct backup_place_config *ret_config, struct error *e);
struct whose_wanted place_wanted(const struct args *a);
/* Checks the value of --history, if it is given. Errors: Q_INVALID. */
[[nodiscard]] int place_check_history(const struct args *a, struct error *e);

/* As backup_place_open() without an owner. Restored or new clusters keep their backups in subfolders; this
 * function lists those on standard error. */
[[nodiscard]] int place_open(const struct backup_place_config *config, enum backup_use use,
                             struct backup_place **ret_place, struct error *e);
/* Opens the history that succession_find() finds for --history and TARGET, or DIR itself if TARGET is NULL.
 * Errors: those of that function and of place_open(). */
[[nodiscard]] int place_open_history(const struct args *a, struct env *env, const char *dir,
                                     const struct restore_target *target, enum backup_use use,
                                     struct backup_place **ret_place, struct error *e);

struct opened_backups {
    struct backup_place *place;
    struct restore_source source;
    struct whose whose; /* of the newest backup */
};
/* Calls place_open_history() for the command's first argument, reads the backups there, and checks whose they
 * are. The caller zeroes O, and closes it also after an error. */
[[nodiscard]] int place_open_backups(const struct args *a, struct env *env,
                                     const struct restore_target *target, enum backup_use use,
                                     struct opened_backups *o, struct error *e);
void place_close_backups(struct opened_backups *o);

/* Adds "history_folder" to OBJECT: the value of --history that goes with the log indexes of PLACE. */
void place_put_history(const struct backup_place *place, json_t *object);
/* Lists on standard error the subfolders in which restored or new clusters have their backups. */
[[nodiscard]] int place_note_folders(const struct backup_place_config *config, struct error *e);

/* Lists on standard error the subfolders of DIR with the backups of named databases. Ignores read errors. */
void place_note_databases(const struct args *a, struct env *env, const char *dir);

#endif
