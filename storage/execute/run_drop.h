/* run_drop: runs DROP TABLE with foreign keys off, so that it changes no other table. With them on, SQLite
 * would first delete all rows of the table, which cascades (docs/internals/decisions/0050-table-rebuilds.md).
 *
 * With the keys off, SQLite would not adjust its count of deferred violations. So while that count is not 0,
 * the keys stay on, and run_children.h refuses a statement that cascades.
 *
 * The functions return as those of run.h. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_DROP_H
#define QUORATE_STORAGE_EXECUTE_RUN_DROP_H

#include "storage/execute/run.h"

enum run_drop {
    DROP_AS_SQLITE, /* also any other statement */
    DROP_KEEPS_ROWS,
    DROP_UNASKED, /* only in older entries (run_older_drop.h) */
};

/* Called before the first statement at SQL is compiled. It may turn foreign keys off. */
[[nodiscard]] int run_drop_begin(struct run *run, struct cursor sql, enum run_drop *ret_drop,
                                 struct error *e);
/* Called after that statement has ended with RV, also if it has failed. Returns RV, or a new error. */
[[nodiscard]] int run_drop_end(struct run *run, enum run_drop drop, int rv, struct error *e);

#endif
