/* full_text: makes what FTS5 keeps in a connection independent of the connection's history.
 *
 * An FTS5 index stores a cookie, which counts the changes of its settings. The commands 'rebuild' and
 * 'delete-all' write the connection's copy of the cookie, but a newer SQLite reads it only at the first other
 * use of the table. So a node that has just started would store another index than the others. */
#ifndef QUORATE_STORAGE_SQLITE_FULL_TEXT_H
#define QUORATE_STORAGE_SQLITE_FULL_TEXT_H

#include <sqlite3.h>

#include "base/error.h"

/* Makes each FTS5 table read its cookie. That lasts until SQLite reads the schema again. The authorizer must
 * trust the caller. Errors: SQLite's, except those of a table that no statement can use. */
[[nodiscard]] int full_text_load_cookies(sqlite3 *db, struct error *e);

#endif
