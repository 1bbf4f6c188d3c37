/* table_function: keeps a client's table from hiding a table-valued function in the product's own SQL.
 *
 * SQLite searches the tables and views for a name first, so a client's table json_each or pragma_index_list
 * takes the place of the function. For temp.NAME it searches only the schema temp, in which clients can
 * create nothing, and then the functions. So the product's SQL writes "temp." before each such function.
 *
 * A log entry does that only with ABILITY_TABLE_FUNCTIONS. */
#ifndef QUORATE_STORAGE_SQLITE_TABLE_FUNCTION_H
#define QUORATE_STORAGE_SQLITE_TABLE_FUNCTION_H

#include "base/buf.h"

/* The text of the macro SQL, whose parameter stands before each function: "temp." if QUALIFIES. */
#define TABLE_FUNCTION_SQL(SQL, qualifies) ((qualifies) ? SQL("temp.") : SQL(""))

/* Appends the N bytes of SQL to OUT, with "temp." before each call of json_each(), json_tree() or
 * pragma_NAME() that follows a blank. This includes calls inside strings, from which a procedure builds
 * SQL. */
void table_function_qualify(const char *sql, size_t n, struct buf *out);

#endif
