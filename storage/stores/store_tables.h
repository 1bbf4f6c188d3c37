/* store_tables: distinguishes the tables of the stores, and the history tables of quorate import, from the
 * tables of clients. A client may have a table such as usage_records, so the name is not enough: the
 * statement in sqlite_schema must also begin with the columns of the store's table. */
#ifndef QUORATE_STORAGE_STORES_STORE_TABLES_H
#define QUORATE_STORAGE_STORES_STORE_TABLES_H

#include <sqlite3.h>

#include "base/buf.h"
#include "storage/command/token.h"

/* Appends a SELECT of the names of those tables and views that the database has. */
void store_tables_put_select(struct buf *sql);

/* Finds out whether STATEMENT drops such a table or view, or an index or a trigger of its store, without
 * naming the schema: DROP TABLE main.NAME counts as intended. RET_NAME: the name, borrowed from STATEMENT;
 * empty if the answer is no. Errors: SQLite's; Q_NOMEM. */
int store_tables_find_dropped(sqlite3 *db, const struct token_statement *statement, struct token *ret_name,
                              struct error *e);

#endif
