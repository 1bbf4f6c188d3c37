/* run_hazards: refuses writes that SQLite would run, but that would lose rows or corrupt an index here. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_HAZARDS_H
#define QUORATE_STORAGE_EXECUTE_RUN_HAZARDS_H

#include "storage/execute/run.h"

/* Called before STATEMENT, which writes, runs. Returns as the functions of run.h do. */
[[nodiscard]] int run_hazards_check(struct run *run, sqlite3_stmt *statement, struct error *e);
/* As run_hazards_check(), after STATEMENT has run. */
[[nodiscard]] int run_hazards_check_result(struct run *run, sqlite3_stmt *statement, struct error *e);

/* Checks the N bytes of SQL, which may write, for names and tokenizers that SQLite's authorizer does not
 * report. Errors: Q_DENIED. */
[[nodiscard]] int run_hazards_check_words(const struct run *run, const char *sql, size_t n, struct error *e);

#endif
