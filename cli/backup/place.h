/* place: opens the backups that a command names, with the key and the credentials of its options. */
#ifndef QUORATE_CLI_BACKUP_PLACE_H
#define QUORATE_CLI_BACKUP_PLACE_H

#include "backup/backup_place.h"
#include "cli/common/args.h"
#include "cli/net/cluster_view.h"

/* For the table of each command that calls place_open(). */
#define PLACE_OPTIONS                                                                                        \
    {"backup-key-file", ARGS_TEXT, "FILE",                                                                   \
     .help = "master key of encrypted backups (or set QUORATE_BACKUP_KEY_FILE)"},                            \
    {                                                                                                        \
        "backup-credentials", ARGS_TEXT, "FILE",                                                             \
            .help = "keys for an object store, or role:eks, role:ecs or role:ec2 (or set AWS_ACCESS_KEY_ID " \
                    "and so on)"                                                                             \
    }

/* For the table of each command that calls place_check_plain(). */
#define PLACE_PLAIN_OPTION                                                                                   \
    {                                                                                                        \
        "plain", .help = "write the backup without encryption, although the nodes encrypt"                   \
    }

/* Whether a backup would be plain although the options do not ask for that. */
bool place_lacks_key(const struct args *a);
/* Before such a backup of the cluster in VIEW goes to DIR. Warns on standard error if only the nodes' files
 * are encrypted. Errors: Q_DENIED a node has a key for backups. */
int place_check_plain(const struct cluster_view *view, const char *dir, struct error *e);

/* Names the folders of other histories on standard error. Errors: as backup_place_open(). */
int place_open(const struct args *a, struct env *env, const char *dir, enum backup_use use,
               struct backup_place **ret_place, struct error *e);
/* The same note alone. */
int place_note_folders(const struct backup_place_config *config, struct error *e);

/* Names the folders of named databases in DIR on standard error, as far as it can be read. */
void place_note_databases(const struct args *a, struct env *env, const char *dir);

/* The position of the node that has answered with the status OWN. An older release does not tell it. */
struct history_mark place_owner(const json_t *own);
/* For a command that works on the backups of a running cluster: it gets the folder that the nodes use, and no
 * other is named. NULL: as place_open(). */
int place_open_for(const struct args *a, struct env *env, const char *dir, const struct history_mark *owner,
                   enum backup_use use, struct backup_place **ret_place, struct error *e);

#endif
