/* run_drop: decides what DROP TABLE does to the rows that refer to the table, while foreign keys are on.
 *
 * SQLite first deletes all rows of the table, which cascades or fails. That happens if the client has asked
 * for foreign keys. If it has them only by default, the cluster's setting decides (table_rebuilds.h):
 *     on     the statement runs as with the keys off
 *     off    the statement cascades, but is refused if the table seems to have a copy
 *
 * With the keys off, SQLite would not adjust its count of deferred violations. So while that count is not 0,
 * the keys stay on, and with the setting a statement that would cascade is refused.
 *
 * The functions return as those of run.h. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_DROP_H
#define QUORATE_STORAGE_EXECUTE_RUN_DROP_H

#include "storage/execute/run.h"

enum run_drop {
    DROP_AS_SQLITE, /* also any other statement */
    DROP_UNASKED,   /* the setting is off */
    DROP_KEEPS_ROWS,
};

/* Called before the first statement at SQL is compiled. It may turn foreign keys off. */
[[nodiscard]] int run_drop_begin(struct run *run, struct cursor sql, enum run_drop *ret_drop,
                                 struct error *e);
/* Called after that statement has ended with RV, also if it has failed. Returns RV, or a new error. */
[[nodiscard]] int run_drop_end(struct run *run, enum run_drop drop, int rv, struct error *e);

/* Refuses to drop TABLE if other tables would lose rows, and it seems to have a copy or the setting is on. */
[[nodiscard]] int run_drop_check_copy(struct run *run, struct cursor table, struct error *e);

#endif
