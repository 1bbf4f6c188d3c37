/* whose: finds the database that backups belong to, and decides whether a command may use them.
 *
 * A backup records its cluster's name, from which databases_of_cluster() derives the database's name. A
 * restore keeps the cluster name, so backups from before the restore still belong to the same database. */
#ifndef QUORATE_CLI_BACKUP_WHOSE_H
#define QUORATE_CLI_BACKUP_WHOSE_H

#include "backup/place/backup_place.h"
#include "cli/terminal/args.h"
#include "clients/c/databases.h"

/* Each command that calls whose_check() or whose_check_cluster() must have this option in its option
 * table. */
#define WHOSE_OPTION                                                                                         \
    {"backups-of", ARGS_TEXT, "NAME",                                                                        \
     .help = "the database that the backups belong to, if the command is for another one"}

struct whose {
    char cluster[MANIFEST_NAME_MAX]; /* the cluster's name; "" if no manifest can be read */
    char database[DATABASE_CLUSTER_MAX];
    bool is_named; /* true for a named database, false for the default one */
    uint8_t cluster_id[MANIFEST_CLUSTER_ID_BYTES];
    /* A description for messages, such as "the database shop (cluster shop.0a1b2c3d)". */
    char text[DATABASE_CLUSTER_MAX + MANIFEST_NAME_MAX + 32];
};

void whose_of(const struct manifest *m, struct whose *ret_whose);
/* Finds the database of the backup ENTRY in PLACE, or of the newest backup if ENTRY is NULL or gone. Errors:
 * Q_IO, Q_NOMEM. */
[[nodiscard]] int whose_read(const struct backup_place *place, const struct catalog_entry *entry,
                             struct whose *ret_whose, struct error *e);
/* Adds "database" and "backup_cluster_name" to OBJECT, if they are known. */
void whose_put_json(const struct whose *w, json_t *object);

/* Checks that the backups in DIR, which belong to the database W, are those that the user meant. The expected
 * database is the first of these that is given: --backups-of; --database; the named database at
 * QUORATE_ENDPOINT (only if USE writes to DIR). A database that was created from W's backups may read them,
 * too. Errors: Q_MISMATCH. */
[[nodiscard]] int whose_check(const struct whose *w, const struct args *a, const char *dir,
                              enum backup_use use, struct error *e);
/* Checks that backups of the database W may be restored into the running cluster of CLIENT. Works like
 * whose_check() and, if the account may read /status, checks that the cluster serves W. Errors: Q_MISMATCH,
 * and those of client_ask(). */
[[nodiscard]] int whose_check_cluster(const struct whose *w, const struct args *a, const char *dir,
                                      struct client *client, struct error *e);

#endif
