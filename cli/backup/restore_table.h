/* restore_table: one table of an SQLite file into the running cluster, with its indexes and triggers.
 *
 * The rows go into a staging table, in many small transactions. The last one drops the old table and puts
 * the new one in its place, so the table appears at once or not at all. Other writes wait for it:
 *
 *   - The staging table of a large table has that table's definition and indexes, and is only renamed.
 *   - That of a small or a virtual table, or of one with a foreign key to itself or to a missing table, has
 *     no constraints. The last transaction creates the table, copies the rows and builds the indexes.
 *
 * Blocking. */
#ifndef QUORATE_CLI_BACKUP_RESTORE_TABLE_H
#define QUORATE_CLI_BACKUP_RESTORE_TABLE_H

#include "cli/net/client.h"

struct restore_table {
    struct client *client;
    const char *table; /* in the file */
    const char *as;    /* its name in the cluster; NULL: the same */
    bool replace;      /* the cluster may have a table of that name */
    /* What was made. */
    uint64_t rows;
    unsigned indexes, triggers;
    bool replaced;
};

/* Asks only the cluster, so call it before the work of making the file. Errors: Q_CONFLICT the name is taken;
 * Q_INVALID it is reserved; Q_MISMATCH members run an older release; those of client_call(). */
int restore_table_check(const struct restore_table *r, struct error *e);
/* No process may write to the file PATH meanwhile. Progress and notes go to standard error. Errors: as
 * restore_table_check(); Q_NOT_FOUND the file has no such table; Q_INVALID the file cannot be read, or the
 * table cannot be copied; Q_SQL the cluster refuses the table. Only after Q_UNKNOWN may the table have
 * changed. */
int restore_table_run(struct restore_table *r, const char *path, struct error *e);

/* After a run: adds "table", "rows", "indexes", "triggers" and "replaced" to OBJECT. */
void restore_table_put_json(const struct restore_table *r, json_t *object);
/* After a run: one line on standard output. */
void restore_table_print(const struct restore_table *r);

#endif
