/* restore_table: copies tables of an SQLite file into the running cluster, with their indexes and triggers.
 *
 * Many small transactions copy the rows of each table into a staging table. The last transaction drops the
 * old tables, puts the new ones in their place, and rebuilds the full text indexes over them. So all tables
 * appear at once, or none does. Other writes wait for the last transaction, whose work depends on the table:
 *
 *   - The staging table of a large table has that table's definition and indexes, and is only renamed.
 *   - A staging table has no constraints if the table is small or virtual, or has a foreign key to a restored
 *     or a missing table. The last transaction creates the table, copies the rows and builds the indexes.
 *
 * Calls block. */
#ifndef QUORATE_CLI_IMPORT_TABLES_RESTORE_TABLE_H
#define QUORATE_CLI_IMPORT_TABLES_RESTORE_TABLE_H

#include "clients/c/client.h"

struct restore_table {
    struct client *client;
    /* The tables to restore. A name that is no table of the file may be a comma-separated list of names. */
    const char *const *tables;
    unsigned count;
    const char *as; /* A new name for the restored table, if only one is restored; NULL keeps the name. */
    bool replace;   /* If true, the restored tables replace existing tables of the same names. */
    struct reporter *reporter; /* may be NULL */
    /* The next fields hold the results of the restore. restore_table_close() releases them. */
    /* An array with an object for each restored table: "table" (its name in the file), "rows", "indexes",
     * "triggers" and "replaced". */
    json_t *restored;
    json_t *rebuilt; /* an array with the names of the full text indexes that were rebuilt */
};

void restore_table_close(struct restore_table *r);

/* Checks that the tables can be restored into the cluster. Call it before the slow step of making the SQLite
 * file with the tables, which it does not need. Errors: Q_CONFLICT if a table's name is taken; Q_INVALID if
 * it is reserved; those of client_call(). */
[[nodiscard]] int restore_table_check(const struct restore_table *r, struct error *e);
/* Restores the tables from the file PATH, to which no process may write meanwhile. Call restore_table_check()
 * first.  Errors: as restore_table_check(); Q_NOT_FOUND if the file
 * has no such table; Q_INVALID if the file cannot be read, or the table cannot be copied; Q_SQL if the
 * cluster refuses the table. After Q_UNKNOWN the cluster's tables may have changed; after other errors they
 * have not. */
[[nodiscard]] int restore_table_run(struct restore_table *r, const char *path, struct error *e);

#endif
