/* full_text_source: finds out whether the index of an FTS5 table can be built again from the table's rows.
 * With the option content=TABLE, the application fills the index, and may leave out rows or change their
 * text. */
#ifndef QUORATE_STORAGE_TRANSFER_FULL_TEXT_SOURCE_H
#define QUORATE_STORAGE_TRANSFER_FULL_TEXT_SOURCE_H

#include "storage/sql/schema_list.h"

/* Indexes the rows of the FTS5 table TABLE in a temporary table, and compares both indexes word by word. DB
 * may be read-only; none of its statements may be running. Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int full_text_source_compare(sqlite3 *db, const struct schema_object *table, bool *ret_differs,
                                           struct error *e);

#endif
