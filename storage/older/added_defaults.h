/* added_defaults: a row that is older than a column of its table stores no value for it. SQLite computes the
 * column's default at each read, and another SQLite may compute another value: `TEXT DEFAULT TRUE` is the
 * integer 1 in 3.40, and a text in 3.53. The row's indexes and the digest then no longer match it.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_OLDER_ADDED_DEFAULTS_H
#define QUORATE_STORAGE_OLDER_ADDED_DEFAULTS_H

#include <sqlite3.h>

#include "base/buf.h"

/* Appends TABLE.COLUMN to NAMES, with ", " between them, for each column of DB whose default differs in this
 * way between the linked and the loaded SQLite (dispatch.h). The schema does not show whether a column was
 * added. If TABLES is not NULL, only tables that this text names count. Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int added_defaults_find(sqlite3 *db, const char *tables, struct buf *names, struct error *e);

#endif
