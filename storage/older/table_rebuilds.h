/* table_rebuilds: the setting cluster_table_rebuilds, and the search for the copy of a dropped table. They
 * decide what DROP TABLE does in entries without ABILITY_HARMLESS_DROP (storage/execute/run_older_drop.h).
 *
 * The authorizer must trust the caller. */
#ifndef QUORATE_STORAGE_OLDER_TABLE_REBUILDS_H
#define QUORATE_STORAGE_OLDER_TABLE_REBUILDS_H

#include "storage/sql/tuning.h"
#include "storage/sqlite/foreign_keys.h"

/* For messages. */
#define TABLE_REBUILDS_COMMAND "quorate sql \"PRAGMA " TABLE_REBUILDS_PRAGMA " = on\""
/* Returns on or off. */
#define TABLE_REBUILDS_SQL                                                                                   \
    "SELECT ifnull((SELECT value FROM main.quorate_state WHERE key = 'table_rebuilds'), 'off')"
/* The same, but always on once command version 7 is active. */
#define TABLE_REBUILDS_SHOWN_SQL                                                                             \
    "SELECT ifnull((SELECT 'on' FROM main.quorate_state"                                                     \
    " WHERE key = 'table_rebuilds' OR (key = 'format' AND value > 7)), 'off')"

/* These two read and write the setting in the open transaction. Errors: SQLite's. */
[[nodiscard]] int table_rebuilds_read(sqlite3 *db, bool *ret_on, struct error *e);
[[nodiscard]] int table_rebuilds_save(sqlite3 *db, bool on, struct error *e);

/* Finds out whether a DROP of TABLE looks like part of a table rebuild and would change other tables. It
 * looks like a rebuild if the newest table has as many rows, shares a column name, and is not a child of
 * TABLE. From command version 4 on, which QUALIFIES implies, the number of rows may differ if the newest
 * table has half of the columns and TABLE's name within its own, or most columns and a first row from TABLE.
 * Without NEEDS_COPY, each DROP counts. RET_CHILD gets the truncated name of a table that would change, or
 * "". Errors: SQLite's. */
[[nodiscard]] int table_rebuilds_find_loss(sqlite3 *db, bool qualifies, bool needs_copy, struct cursor table,
                                           char ret_child[FOREIGN_KEYS_NAME_MAX], struct error *e);

#endif
