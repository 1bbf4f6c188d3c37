/* builtin: calls one of SQLite's own functions from the function that replaces it. No API does that, so this
 * reads SQLite's memory, in the releases whose source was read
 * (docs/internals/decisions/0032-applications.md).
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_FUNCTIONS_BUILTIN_H
#define QUORATE_STORAGE_FUNCTIONS_BUILTIN_H

#include <stdint.h>

#include "storage/sql/function_list.h"

/* As SQLite describes a function; what follows does not matter. */
struct known_function {
    uint16_t arguments;
    uint32_t flags;
    const void *data;
    struct known_function *next;
    void (*call)(sqlite3_context *, int, sqlite3_value **);
};

/* NULL: this SQLite does not show it, or DB has another function of this name. It lives as long as the
 * process. */
const struct known_function *builtin_find(sqlite3 *db, const char *name, int arguments);
/* Runs F in CONTEXT, and returns the result that CONTEXT now has. NULL: that is an error. */
sqlite3_value *builtin_call(const struct known_function *f, sqlite3_context *context, int n,
                            sqlite3_value **arguments);
/* Whether the call is part of an index, a CHECK constraint or a generated column. */
bool builtin_is_in_definition(sqlite3_context *context);
/* TEXT as an argument; sqlite3_value_free() it. It becomes the result of CONTEXT, too. NULL: the result is an
 * error. */
sqlite3_value *builtin_new_text(sqlite3_context *context, const char *text);

#endif
