/* statistics: runs ANALYZE of all tables and PRAGMA optimize as statements of a log entry. The resulting
 * sqlite_stat1 depends only on the content, not on the history of a connection or a file. So the query
 * planner makes the same choices on every node.
 *
 * ANALYZE without a name processes the tables in the order of their names, and skips internal tables.
 *
 * SQLite's PRAGMA optimize depends on which tables the connection has read. This version analyzes:
 * - each table that has rows and an index without statistics;
 * - each table that had up to STATISTICS_ROWS_SMALL rows at its last ANALYZE, and now has ten times as many
 *   or a tenth.
 *
 * It stops after STATISTICS_ROWS_MAX rows in all, and the next PRAGMA optimize continues from there. A table
 * that alone exceeds that limit needs an explicit ANALYZE. */
#ifndef QUORATE_STORAGE_EXECUTE_STATISTICS_H
#define QUORATE_STORAGE_EXECUTE_STATISTICS_H

#include "storage/execute/sql_connection.h"

enum {
    STATISTICS_ROWS_SMALL = 10 * 1000,
    STATISTICS_ROWS_MAX = 1000 * 1000, /* rows that one PRAGMA optimize reads, including index rows */
};

/* Runs PRAGMA optimize if OPTIMIZES, otherwise ANALYZE. Called on the writer, in a transaction. Its
 * instructions count against the client's budget. Returns SQLite's code. */
int statistics_run(const struct sql *s, bool optimizes);

/* Changes the schema, which makes other connections reload the statistics. */
#define STATISTICS_PUBLISH_SQL "CREATE VIEW quorate_statistics AS SELECT 1; DROP VIEW quorate_statistics"

#endif
