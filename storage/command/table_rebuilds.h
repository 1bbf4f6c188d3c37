/* table_rebuilds: the setting of the cluster with which a tool can copy a table, drop it and rename the copy,
 * and keeps the rows that refer to it (docs/internals/decisions/0050-table-rebuilds.md). */
#ifndef QUORATE_STORAGE_COMMAND_TABLE_REBUILDS_H
#define QUORATE_STORAGE_COMMAND_TABLE_REBUILDS_H

#define TABLE_REBUILDS_PRAGMA "cluster_table_rebuilds"
/* For messages. */
#define TABLE_REBUILDS_COMMAND "quorate sql \"PRAGMA " TABLE_REBUILDS_PRAGMA " = on\""
/* Returns on or off. */
#define TABLE_REBUILDS_SQL                                                                                   \
    "SELECT ifnull((SELECT value FROM main.quorate_state WHERE key = 'table_rebuilds'), 'off')"

#endif
