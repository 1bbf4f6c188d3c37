/* syntax: checks that a text is valid SQL, regardless of the schema. Any thread. */
#ifndef QUORATE_STORAGE_COMMAND_SYNTAX_H
#define QUORATE_STORAGE_COMMAND_SYNTAX_H

#include <stddef.h>

#include "base/error.h"

/* Checks the N bytes of SQL, which may be several statements. Q_SQL: SQLite's grammar does not allow it, with
 * SQLite's message; Q_INVALID not UTF-8, or a NUL; Q_NOMEM. */
[[nodiscard]] int syntax_check(const char *sql, size_t n, struct error *e);

#endif
