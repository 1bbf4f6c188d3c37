/* expansion: limits the size that a statement reaches when SQLite replaces each reference to a common table
 * expression or a view with a copy. If a view names a second view twice, which names a third twice, and so
 * on, each step doubles time and memory. SQLite cannot be interrupted while it compiles, so the size is
 * computed first. Likewise, a long expression with a column alias is copied for each use of the alias.
 *
 * SQLite also recurses once for each operator and each nested or compound SELECT, through all these copies,
 * and has no limit for the sum. So the depth is limited too: the deepest statement needs less than
 * EXPANSION_STACK_BYTES. */
#ifndef QUORATE_STORAGE_SQL_EXPANSION_H
#define QUORATE_STORAGE_SQL_EXPANSION_H

#include <sqlite3.h>
#include <stdint.h>

#include "base/error.h"
#include "storage/command/abilities.h"

enum {
    EXPANSION_COPIES_MAX = 10000, /* of common table expressions and views in one statement */
    EXPANSION_WORDS_MAX = 400000, /* in copies, beyond the statement's own text */
    EXPANSION_DEPTH_MAX = 3000,   /* parentheses, operators and SELECTs around a word */
    EXPANSION_STACK_BYTES = 4 * 1024 * 1024,
};

/* Checks the first statement from SQL to END before it is compiled on DB. If it creates a view, all views are
 * counted with it. COMMAND_VERSION decides which limits apply. Errors: Q_SQL if it
 * exceeds a limit, with a text for the client; SQLite's. */
[[nodiscard]] int expansion_check(sqlite3 *db, const char *sql, const char *end, uint8_t command_version,
                                  struct error *e);
/* Checks all views of DB, with the same errors. */
[[nodiscard]] int expansion_check_views(sqlite3 *db, uint8_t command_version, struct error *e);
/* Checks all definitions in a client's file, with the same errors. DB is not in defensive mode, and has not
 * read the schema yet. Close it after an error. */
[[nodiscard]] int expansion_check_file(sqlite3 *db, struct error *e);

#endif
