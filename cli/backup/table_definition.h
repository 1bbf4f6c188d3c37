/* table_definition: the CREATE statement of a table, an index or a trigger, with other names. */
#ifndef QUORATE_CLI_BACKUP_TABLE_DEFINITION_H
#define QUORATE_CLI_BACKUP_TABLE_DEFINITION_H

#include "storage/sql/schema_list.h"

struct table_definition {
    const char *name;        /* of the object */
    const char *table;       /* of its table. A trigger stays on the table that it has */
    bool drops_foreign_keys; /* if TABLE is another name: those to other tables are left out */
    unsigned dropped;        /* is increased for each of them */
};

/* Appends the statement of O and a NUL. If no name differs, it is the text that O has. A foreign key of a
 * table to itself stays one. */
void table_definition_put(struct buf *out, const struct schema_object *o, struct table_definition *d);

#endif
