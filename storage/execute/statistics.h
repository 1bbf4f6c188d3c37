/* statistics: ANALYZE of all tables and PRAGMA optimize as statements of a log entry. What they leave in
 * sqlite_stat1 depends on the content alone, so that the query planner chooses the same on every node: not on
 * what a connection did before, nor on how its file came to be.
 *
 * ANALYZE without a name takes the tables by name, one after the other, and leaves out the store's own.
 *
 * SQLite's own PRAGMA optimize looks at which tables this connection has read. Here it analyzes
 *     - each table that has rows and an index without statistics, and
 *     - each table that had up to STATISTICS_ROWS_SMALL rows when it was analyzed and has ten times as many,
 * or a tenth, as long as that takes no more than STATISTICS_ROWS_MAX rows in all: the next one goes on from
 * there. A table that is larger alone is left to ANALYZE. */
#ifndef QUORATE_STORAGE_EXECUTE_STATISTICS_H
#define QUORATE_STORAGE_EXECUTE_STATISTICS_H

#include "storage/command/token.h"
#include "storage/sql/authorizer.h"
#include "storage/sqlite/budget.h"

enum {
    STATISTICS_ROWS_SMALL = 10 * 1000,
    STATISTICS_ROWS_MAX = 1000 * 1000, /* that one PRAGMA optimize reads, those of indexes included */
};

/* Whether S, the first word of which is ANALYZE, means all tables. */
bool statistics_of_all(const struct token_statement *s);

/* ANALYZE, or OPTIMIZES. For the writer, in a transaction. Its instructions count as those of a client's
 * statement. Returns SQLite's code. */
int statistics_run(sqlite3 *db, struct authorizer *authorizer, struct budget *budget, bool optimizes);

/* Makes other connections read the statistics anew: they do so when the schema changes. */
#define STATISTICS_PUBLISH_SQL "CREATE VIEW quorate_statistics AS SELECT 1; DROP VIEW quorate_statistics"

#endif
