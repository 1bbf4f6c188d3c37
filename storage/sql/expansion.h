/* expansion: how large a statement becomes when SQLite puts a copy of each common table expression and view
 * where it is named. One that names another twice, which names a third twice, and so on, doubles time and
 * memory with each step, and SQLite cannot be interrupted while it compiles. So it is counted before. The
 * same goes for a long expression that is named as a column: it is written out for each use of the name.
 *
 * SQLite also recurses once for each nested or compound SELECT, through all these copies, and has no limit
 * for the sum. So the depth is counted, too: the deepest statement needs less than EXPANSION_STACK_BYTES. */
#ifndef QUORATE_STORAGE_SQL_EXPANSION_H
#define QUORATE_STORAGE_SQL_EXPANSION_H

#include <sqlite3.h>
#include <stdbool.h>

#include "base/error.h"

enum {
    EXPANSION_COPIES_MAX = 10000, /* of common table expressions and views in one statement */
    EXPANSION_WORDS_MAX = 400000, /* in copies, beyond the text that is there */
    EXPANSION_DEPTH_MAX = 3000,   /* parentheses and SELECTs around a word */
    EXPANSION_STACK_BYTES = 4 * 1024 * 1024,
};

/* Of the first statement from SQL to END, which is to be compiled on DB. If it makes a view, all views are
 * counted with it. Q_SQL: it becomes larger than that; the text is for the client. Others: SQLite's.
 * LIMITS_DEPTH is false only for entries before COMMAND_VERSION_2. */
int expansion_check(sqlite3 *db, const char *sql, const char *end, bool limits_depth, struct error *e);

#endif
