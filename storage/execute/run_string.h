/* run_string: runs the statements of one string of SQL in order. The result is that of the last statement; a
 * failure names its line. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_STRING_H
#define QUORATE_STORAGE_EXECUTE_RUN_STRING_H

#include "storage/execute/run.h"

/* Runs all statements of SQL. A NUL must follow the text. */
[[nodiscard]] int run_string_statements(struct run *run, struct cursor sql, struct sql_bind *given,
                                        struct error *e);
/* Runs TEXT, and appends one item unless it returns RUN_FAILED. TIMEOUT_MS: 0 for none. */
[[nodiscard]] int run_string(struct run *run, const struct command_sql *text, uint64_t timeout_ms,
                             struct error *e);
/* As run_string(), for all pieces of run.script. Only a failure produces a result. */
[[nodiscard]] int run_string_script(struct run *run, struct error *e);

#endif
