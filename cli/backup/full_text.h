/* full_text: which full text tables of a cluster depend on a table, by the statements of its schema. */
#ifndef QUORATE_CLI_BACKUP_FULL_TEXT_H
#define QUORATE_CLI_BACKUP_FULL_TEXT_H

#include <jansson.h>
#include <stdbool.h>

/* The columns of a row of sqlite_schema, which is a JSON array. */
enum object_column { OBJECT_TYPE, OBJECT_NAME, OBJECT_TABLE, OBJECT_SQL };

/* "" for NULL. */
const char *object_text(const json_t *object, enum object_column column);

/* Whether OBJECT, one of the rows OBJECTS, is a full text table whose content is TABLE, or a view that may
 * read TABLE. */
bool full_text_indexes(const json_t *objects, const json_t *object, const char *table);
/* Whether OBJECT is a full text table that a trigger on TABLE names. */
bool full_text_is_fed_by(const json_t *objects, const json_t *object, const char *table);

#endif
