/* builtin: calls one of SQLite's own functions from the function that replaces it. No API does that, so this
 * module reads SQLite's internal structures, but only in releases whose source was checked
 * (docs/internals/decisions/0032-applications.md).
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_FUNCTIONS_BUILTIN_H
#define QUORATE_STORAGE_FUNCTIONS_BUILTIN_H

#include <stdint.h>

#include "storage/sql/function_list.h"

/* The first fields of SQLite's internal description of a function. */
struct known_function {
    uint16_t arguments;
    uint32_t flags;
    const void *data;
    struct known_function *next;
    void (*call)(sqlite3_context *, int, sqlite3_value **);
};

/* Returns NULL if this SQLite does not expose the function, or if DB has another function of this name. The
 * result lives as long as the process. */
const struct known_function *builtin_find(sqlite3 *db, const char *name, int arguments);
/* Runs F in CONTEXT, and returns the result of CONTEXT. Returns NULL if the result is an error. */
sqlite3_value *builtin_call(const struct known_function *f, sqlite3_context *context, int n,
                            sqlite3_value **arguments);
/* True if the call is part of an index, a CHECK constraint or a generated column. */
bool builtin_is_in_definition(sqlite3_context *context);
/* Returns TEXT as a value for an argument; free it with sqlite3_value_free(). TEXT also becomes the result of
 * CONTEXT. Returns NULL if the result is an error. */
sqlite3_value *builtin_new_text(sqlite3_context *context, const char *text);

#endif
