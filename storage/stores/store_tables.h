/* store_tables: distinguishes the tables of the stores, of the stored files, and the history tables of
 * quorate import, from the tables of clients. A client may have a table such as usage_records, so the name is
 * not enough: the statement in sqlite_schema must also begin with the columns of the store's table. */
#ifndef QUORATE_STORAGE_STORES_STORE_TABLES_H
#define QUORATE_STORAGE_STORES_STORE_TABLES_H

#include <sqlite3.h>

#include "base/buf.h"

struct token;
struct token_statement;

/* Selects the first names of the stored files as one text, which is empty if there is none. It does not
 * compile if the table is missing, or is a client's. */
#define STORE_TABLES_FILES_SQL                                                                               \
    "SELECT ifnull(group_concat(iif(n > 3, '...', substr(name, 1, 64)), ', '), '') FROM (SELECT name, "      \
    "row_number() OVER (ORDER BY name) AS n"                                                                 \
    " FROM main.stored_files WHERE format <> 0 AND cookie_tag NOT NULL ORDER BY name LIMIT 4)"

/* True if the table or view NAME, whose statement in sqlite_schema is SQL, belongs to a store of stores.h, or
 * is one of the database's own tables. SQL may be NULL. */
bool store_tables_has(const char *name, const char *sql);
/* As store_tables_has(), and also true for the tables of the stored files. */
bool store_tables_has_with_files(const char *name, const char *sql);

/* Appends a SELECT of the names of those tables and views that the database has. */
void store_tables_put_select(struct buf *sql);
/* The same without the tables of the stored files, for entries without ABILITY_PROTECTED_FILES. */
void store_tables_put_select_without_files(struct buf *sql);

/* Finds out whether STATEMENT drops such a table or view, or an index or a trigger of its store, without
 * naming the schema: DROP TABLE main.NAME counts as intended. RET_NAME: the name, borrowed from STATEMENT;
 * empty if the answer is no. Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int store_tables_find_dropped(sqlite3 *db, const struct token_statement *statement,
                                            bool with_files, struct token *ret_name, struct error *e);

#endif
