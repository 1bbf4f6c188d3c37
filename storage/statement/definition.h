/* definition: facts in a statement of sqlite_schema that no PRAGMA of SQLite reports. Threads: any. */
#ifndef QUORATE_STORAGE_STATEMENT_DEFINITION_H
#define QUORATE_STORAGE_STATEMENT_DEFINITION_H

#include "storage/statement/sql_text.h"

/* Returns the text after USING MODULE, or NULL unless DEFINITION creates a virtual table of that module. */
const char *definition_arguments(struct sql_text definition, const char *module);

static inline bool definition_is_full_text(const char *sql)
{
    return definition_arguments(sql_text_whole(sql), "fts5") != NULL;
}

/* Where an FTS5 table has its text. */
enum definition_content { CONTENT_OWN, CONTENT_EXTERNAL, CONTENT_NONE };

/* Returns CONTENT_OWN for another statement. RET_TABLE may be NULL; otherwise it has the size of SQL, and
 * gets the name of the external table. */
enum definition_content definition_content(const char *sql, char *ret_table);

enum definition_trigger {
    TRIGGER_ON_CHANGE,
    TRIGGER_AFTER_INSERT,
    TRIGGER_BEFORE_INSERT /* or INSTEAD OF */
};

enum definition_trigger definition_trigger(struct sql_text trigger);
/* True if TABLE follows an INTO. */
bool definition_inserts_into(struct sql_text trigger, const char *table);
/* True for ALTER TABLE NAME ALTER ... */
bool definition_alters_column(struct sql_text script);

#endif
