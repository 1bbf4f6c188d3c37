/* full_text: searches the CREATE statements of a schema for the full text tables that depend on a given
 * table. */
#ifndef QUORATE_CLI_IMPORT_TABLES_FULL_TEXT_H
#define QUORATE_CLI_IMPORT_TABLES_FULL_TEXT_H

#include "cli/import/writing/results.h"

/* The columns of a row of sqlite_schema, which is a JSON array. */
enum object_column { OBJECT_TYPE, OBJECT_NAME, OBJECT_TABLE, OBJECT_SQL };

/* True if OBJECT, one of the schema rows OBJECTS, is a full text table that indexes TABLE: its content=
 * option names TABLE, or a view that may read TABLE. */
bool full_text_indexes(const json_t *objects, const json_t *object, const char *table);
/* True if the schema row OBJECT is a full text table whose name occurs in the SQL of a trigger on TABLE. */
bool full_text_is_fed_by(const json_t *objects, const json_t *object, const char *table);

#endif
