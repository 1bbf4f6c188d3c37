/* computed_rows: checks rows that another SQLite has written against what the selected one computes: their
 * generated columns, and the constraints that use an expression. An UPDATE of any column computes all stored
 * columns again, and takes them for unchanged. So another result would pass by indexes and constraints.
 *
 * Tables without such an expression are not read. Rebuild the indexes of computed_indexes.h first.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_TRANSFER_COMPUTED_ROWS_H
#define QUORATE_STORAGE_TRANSFER_COMPUTED_ROWS_H

#include <sqlite3.h>

#include "base/buf.h"

/* Changes nothing. Errors: Q_SQL, with the first table and its column or constraint that does not agree;
 * SQLite's. */
[[nodiscard]] int computed_rows_check(sqlite3 *db, struct error *e);
/* Stores the new values where they differ, without triggers and actions of foreign keys, and appends the
 * names of these tables to TABLES, which is empty. After an error the caller discards the changes. Errors:
 * Q_SQL if a value would become NULL, or a row then breaks a constraint; those of external_indexes.h. */
[[nodiscard]] int computed_rows_renew(sqlite3 *db, struct buf *tables, struct error *e);

#endif
