/* stored_columns: finds the values of stored generated columns that a copy of their rows would change. No
 * INSERT can give such a value, and another SQLite may compute another one, as for round(2.675, 2).
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_TRANSFER_STORED_COLUMNS_H
#define QUORATE_STORAGE_TRANSFER_STORED_COLUMNS_H

#include "storage/sql/schema_list.h"

/* Compares the values in TABLE of DB with those that the built-in SQLite computes. Passes over a
 * table or a row that it refuses: the copy itself reports these. Errors: Q_MISMATCH, with the table and
 * the first column that differs; SQLite's. */
[[nodiscard]] int stored_columns_compare(sqlite3 *db, const struct schema_object *table, struct error *e);
/* The same for the file PATH. TABLES has names with commas between them; NULL: all.
 */
[[nodiscard]] int stored_columns_compare_file(const char *path, const char *tables, struct error *e);
/* Compares with the selected SQLite, and passes over nothing. Errors:
 * also Q_SQL if a generated column fails, loses a value, or breaks NOT NULL or STRICT. */
[[nodiscard]] int stored_columns_check(sqlite3 *db, const struct schema_object *table, struct error *e);

#endif
