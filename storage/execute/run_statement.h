/* run_statement: checks, compiles and runs one statement of SQLite, and writes its rows. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_STATEMENT_H
#define QUORATE_STORAGE_EXECUTE_RUN_STATEMENT_H

#include "storage/execute/run.h"

/* What a client wrote, in a request or as the body of a procedure: what neither SQLite nor the authorizer
 * refuses. */
int run_statement_check_text(const struct run *run, const struct cursor *sql, bool may_write,
                             struct error *e);
/* Whether the first statement at SQL does not become too large (expansion.h). */
int run_statement_check_size(struct run *run, const char *sql, const char *end, struct error *e);
/* Compiles the first statement at SQL, which is moved behind it, and has a NUL behind its end: else SQLite
 * copies all that is left, each time. GIVEN: its parameters; NULL if it is compiled for any. Returns SQLite's
 * code. */
int run_statement_compile(struct run *run, struct cursor *sql, const struct command_sql *given,
                          sqlite3_stmt **ret_statement);
/* Gives STATEMENT the next values of GIVEN. */
int run_statement_bind(struct run *run, struct sql_bind *given, sqlite3_stmt *statement, struct error *e);
/* Whether STATEMENT only reads. The authorizer passes no PRAGMA that changes something; SQLite says of some
 * that they could. */
bool run_statement_reads(sqlite3_stmt *statement);
/* Binds and runs STATEMENT, and appends its item to the result. PRAGMA: what the statement asks for if it is
 * one on the writer, else NULL. FOLLOWED: as for run_pragma(). */
int run_statement(struct run *run, sqlite3_stmt *statement, struct sql_bind *given,
                  const struct authorizer_pragma *pragma, bool followed, struct error *e);
/* Brings the digest up to date after a statement that wrote. */
int run_statement_follow(struct run *run, struct error *e);

#endif
