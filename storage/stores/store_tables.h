/* store_tables: tells the tables of the stores, and those in which quorate import keeps its history, from the
 * tables of clients. A client may have a table such as usage_records, so the name is not enough: the
 * statement in sqlite_schema must also begin with the columns of the store's table. */
#ifndef QUORATE_STORAGE_STORES_STORE_TABLES_H
#define QUORATE_STORAGE_STORES_STORE_TABLES_H

#include <sqlite3.h>

#include "base/buf.h"
#include "storage/command/token.h"

/* Appends a SELECT of the names of those tables and views that the database has. */
void store_tables_put_select(struct buf *sql);

/* Whether STATEMENT drops one of them, or an index or a trigger that its store has made, without naming the
 * schema: DROP TABLE main.NAME is taken as meant. RET_NAME: the name, borrowed from STATEMENT; empty if the
 * answer is no. Errors: SQLite's; Q_NOMEM. */
int store_tables_find_dropped(sqlite3 *db, const struct token_statement *statement, struct token *ret_name,
                              struct error *e);

#endif
