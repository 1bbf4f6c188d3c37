/* generated_columns: limits virtual columns that name each other. SQLite compiles the expression of such a
 * column at each use, recursively and without a limit. Any statement may read the table, so its definition is
 * checked. */
#ifndef QUORATE_STORAGE_SQL_GENERATED_COLUMNS_H
#define QUORATE_STORAGE_SQL_GENERATED_COLUMNS_H

#include <sqlite3.h>

#include "base/error.h"

struct token_statement;

enum {
    GENERATED_DEPTH_MAX = 1500,   /* operators and parentheses of a column, with the columns that it names */
    GENERATED_WORDS_MAX = 400000, /* in the copies for all columns of a table */
};

/* Checks S, which has no rare spaces, if it creates a table or adds a column to a table of DB. Errors: Q_SQL
 * if it exceeds a limit; Q_NOMEM; SQLite's. */
[[nodiscard]] int generated_columns_check(sqlite3 *db, const struct token_statement *s, struct error *e);

#endif
