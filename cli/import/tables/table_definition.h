/* table_definition: rewrites the CREATE statement of a table, an index or a trigger with other names. */
#ifndef QUORATE_CLI_IMPORT_TABLES_TABLE_DEFINITION_H
#define QUORATE_CLI_IMPORT_TABLES_TABLE_DEFINITION_H

#include "storage/sql/schema_list.h"

struct table_definition {
    const char *name; /* The new name of the table, index or trigger that the statement creates. */
    /* The new name of the table. It is not substituted in CREATE TRIGGER statements. */
    const char *table;
    /* If true, a table that gets a new name loses its foreign keys to other tables. */
    bool drops_foreign_keys;
    unsigned dropped; /* counts the foreign keys that were left out of rewritten CREATE statements */
};

/* Appends the CREATE statement of O, rewritten to use the new names in D, and a NUL. If no name differs, the
 * text is unchanged. A foreign key from a table to itself gets the table's new name. */
void table_definition_put(struct buf *out, const struct schema_object *o, struct table_definition *d);

#endif
