/* external_indexes: keeps the full-text indexes with external content right while stored generated columns
 * get new values. No trigger fires then, so such an index would keep the words of the old values.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_TRANSFER_EXTERNAL_INDEXES_H
#define QUORATE_STORAGE_TRANSFER_EXTERNAL_INDEXES_H

#include "storage/sql/schema_list.h"

/* Call it before the values change. Appends the state of each such index in LIST to STATES. Errors: SQLite's;
 * Q_NOMEM. */
[[nodiscard]] int external_indexes_record(sqlite3 *db, const struct schema_list *list, struct buf *states,
                                          struct error *e);
/* Rebuilds each index whose content has changed since STATES was recorded. Errors: Q_SQL if the index did not
 * match its content even before, so that only the application knows what belongs in it; SQLite's. */
[[nodiscard]] int external_indexes_renew(sqlite3 *db, const struct buf *states, struct error *e);

#endif
