/* whose: finds the database that backups belong to, and decides whether a command may use them.
 *
 * A backup records its cluster's name, from which databases_of_cluster() derives the database's name. A
 * restore keeps the cluster name, so backups from before the restore still belong to the same database. */
#ifndef QUORATE_CLI_REMOTE_WHOSE_H
#define QUORATE_CLI_REMOTE_WHOSE_H

#include "backup/place/backup_place.h"
#include "clients/c/databases.h"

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

/* The database that the user means is the first of these that is given. */
struct whose_wanted {
    const char *confirmed; /* --backups-of, or NULL */
    const char *named;     /* --database, or NULL */
    bool has_endpoint; /* if false: the named database at QUORATE_ENDPOINT, but only for a use that writes */
};

/* Checks that the backups in DIR, which belong to the database W, are those that the user means. A database
 * that was created from W's backups may read them, too. Errors: Q_MISMATCH. */
[[nodiscard]] int whose_check(const struct whose *w, struct whose_wanted wanted, const char *dir,
                              enum backup_use use, struct error *e);
/* Checks that backups of the database W may be restored into the running cluster of CLIENT. Works like
 * whose_check() and, if the account may read /status, checks that the cluster serves W. Backups of another
 * cluster with that name get a note, or are refused if the restore REPLACES data. Errors: Q_MISMATCH, and
 * those of client_ask(). */
[[nodiscard]] int whose_check_cluster(const struct whose *w, struct whose_wanted wanted, const char *dir,
                                      struct client *client, bool replaces, struct reporter *reporter,
                                      struct error *e);

#endif
