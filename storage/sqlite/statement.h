/* statement: runs the store's own SQL statements. */
#ifndef QUORATE_STORAGE_SQLITE_STATEMENT_H
#define QUORATE_STORAGE_SQLITE_STATEMENT_H

#include <sqlite3.h>
#include <stdint.h>

#include "base/buf.h"
#include "storage/sqlite/sql_error.h"

/* Compiles SQL for DB; sqlite3_finalize() it before DB is closed. Errors: SQLite's (sql_error.h). */
[[nodiscard]] int statement_new(sqlite3 *db, const char *sql, sqlite3_stmt **ret_statement, struct error *e);
/* As statement_new(), unless *STATEMENT is compiled already. It is NULL at first. */
[[nodiscard]] static inline int statement_keep(sqlite3 *db, const char *sql, sqlite3_stmt **statement,
                                               struct error *e)
{
    return *statement != NULL ? 0 : statement_new(db, sql, statement, e);
}
/* Runs a bound statement to its end, dropping rows, and makes it ready for the next time, without bindings:
 * what was bound may then be freed. Returns SQLite's code, SQLITE_OK on success. */
int statement_run(sqlite3_stmt *statement);
/* Ends a statement that was stepped by hand, as statement_run() does. */
void statement_end(sqlite3_stmt *statement);
/* Steps ROWS, and returns true if there is a row. After an error it sets *RV and returns false. Does nothing
 * if *RV is not 0. Errors: SQLite's, prefixed with WHAT. */
bool statement_next(sqlite3_stmt *rows, const char *what, int *rv, struct error *e);
/* The bytes in column I, borrowed from ROW. */
struct cursor statement_bytes(sqlite3_stmt *row, int i);
/* Runs a statement that returns one row, and gets its integer. Errors: SQLite's. */
[[nodiscard]] int statement_integer(sqlite3_stmt *statement, int64_t *ret_integer, struct error *e);
/* Runs SQL that is used once. Several statements may follow each other. */
[[nodiscard]] int statement_once(sqlite3 *db, const char *sql, struct error *e);

/* Bind without copying; the bytes must stay until the statement ends. Return SQLite's code. */
int statement_bind_blob(sqlite3_stmt *statement, int at, const struct cursor *bytes);
int statement_bind_text(sqlite3_stmt *statement, int at, const struct cursor *bytes);
/* Binds the parameters in order. Each letter of FORMAT gives a type: i an int64_t, s a string, b and t a
 * const struct cursor * to a blob and a text. Returns SQLite's code. */
int statement_bind(sqlite3_stmt *statement, const char *format, ...);
/* statement_bind(), then statement_run(). Errors: SQLite's, prefixed with WHAT. */
[[nodiscard]] int statement_write(sqlite3_stmt *statement, const char *what, struct error *e,
                                  const char *format, ...);

/* Compiles SQL that is used once, and binds its parameters as statement_bind() does. The caller calls
 * sqlite3_finalize(), also after an error. Errors: SQLite's. */
[[nodiscard]] int statement_with(sqlite3 *db, const char *sql, sqlite3_stmt **ret_statement, struct error *e,
                                 const char *format, ...);
/* As statement_with(), and also runs and finalizes the statement. Errors: SQLite's, prefixed with WHAT. */
[[nodiscard]] int statement_run_with(sqlite3 *db, const char *sql, const char *what, struct error *e,
                                     const char *format, ...);
/* Run SQL without parameters, and get the first value of its first row: an integer, or a text truncated to
 * SIZE bytes ("" if there is none). Errors: SQLite's, prefixed with WHAT, or with SQL if WHAT is NULL. */
[[nodiscard]] int statement_ask(sqlite3 *db, const char *sql, const char *what, int64_t *ret_integer,
                                struct error *e);
[[nodiscard]] int statement_ask_text(sqlite3 *db, const char *sql, const char *what, char *ret_text, int size,
                                     struct error *e);
/* As statement_ask_text(), but appends the whole text and a NUL to TEXT. Errors: also Q_NOMEM. */
[[nodiscard]] int statement_ask_long(sqlite3 *db, const char *sql, const char *what, struct buf *text,
                                     struct error *e);
/* Appends each text that SQL returns, up to its first NUL, and a NUL. Returns SQLite's code. */
int statement_names(sqlite3 *db, const char *sql, struct buf *names);
/* Collects the names that NAMES_SQL returns, and then runs FORMAT with each. SQL's own printf() cannot be
 * used for this, because an extension may have replaced it. Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int statement_run_each(sqlite3 *db, const char *names_sql, const char *format, struct error *e);

#endif
