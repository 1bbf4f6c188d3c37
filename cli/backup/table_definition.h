/* table_definition: the CREATE statement of a table, an index or a trigger, with other names, and the
 * names that it has. */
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

/* Whether the statement SQL has NAME anywhere, in any case and with any quotes. */
bool table_definition_names(const char *sql, const char *name);
/* Whether it creates a table of FTS5. */
bool table_definition_is_full_text(const char *sql);
/* The option content of such a table, without quotes and to be freed. NULL: it has none. */
char *table_definition_content(const char *sql);

#endif
