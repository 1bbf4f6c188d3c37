/* restore_table: tables of an SQLite file into the running cluster, with their indexes and triggers.
 *
 * The rows go into a staging table for each, in many small transactions. The last one drops the old tables,
 * puts the new ones in their place, and rebuilds the full text indexes over them. So all tables appear at
 * once or none does. Other writes wait for it:
 *
 *   - The staging table of a large table has that table's definition and indexes, and is only renamed.
 *   - That of a small or a virtual table, or of one with a foreign key to a restored or a missing table,
 *     has no constraints. The last transaction creates the table, copies the rows and builds the indexes.
 *
 * Blocking. */
#ifndef QUORATE_CLI_BACKUP_RESTORE_TABLE_H
#define QUORATE_CLI_BACKUP_RESTORE_TABLE_H

#include "cli/net/client.h"

struct restore_table {
    struct client *client;
    /* Tables of the file. A name that the file does not have may be a list, with commas between the names. */
    const char *const *tables;
    unsigned count;
    const char *as; /* the name of the only table in the cluster; NULL: the same */
    bool replace;   /* the cluster may have tables of these names */
    /* What was made, for restore_table_close() to release. */
    json_t *restored; /* an array with an object for each table */
    json_t *rebuilt;  /* an array of the names of full text indexes */
    struct buf lines; /* the same for people */
};

void restore_table_close(struct restore_table *r);

/* Asks only the cluster, so call it before the work of making the file. Errors: Q_CONFLICT the name is taken;
 * Q_INVALID it is reserved; Q_MISMATCH members run an older release; those of client_call(). */
int restore_table_check(const struct restore_table *r, struct error *e);
/* After restore_table_check(). No process may write to the file PATH meanwhile. Progress and notes go to
 * standard error. Errors: as restore_table_check(); Q_NOT_FOUND the file has no such table; Q_INVALID the
 * file cannot be read, or the table cannot be copied; Q_SQL the cluster refuses the table. Only after
 * Q_UNKNOWN may the tables have changed. */
int restore_table_run(struct restore_table *r, const char *path, struct error *e);

/* After a run: adds "tables" and "rebuilt" to OBJECT. Each table has "table", "rows", "indexes", "triggers"
 * and "replaced"; these members of a single table are also added to OBJECT itself. */
void restore_table_put_json(const struct restore_table *r, json_t *object);
/* After a run: a line for each table and rebuilt index, on standard output. */
void restore_table_print(const struct restore_table *r);

#endif
