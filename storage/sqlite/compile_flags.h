/* compile_flags: changes the settings of a connection that decide only how SQLite compiles a statement, and
 * leaves the statements that are compiled as they are. SQLite's own calls make it compile all of them again,
 * which costs more than most of them take to run.
 *
 * SQLite keeps these settings as bits of one word near the beginning of a connection. The first change of
 * each flag uses SQLite's own call. Only if that has changed the expected bit, and no other, later changes
 * write the bit. So another layout costs time, and nothing else.
 *
 * The caller must run a statement only under the flags that it was compiled with, or know that they do not
 * matter for it. */
#ifndef QUORATE_STORAGE_SQLITE_COMPILE_FLAGS_H
#define QUORATE_STORAGE_SQLITE_COMPILE_FLAGS_H

#include <sqlite3.h>
#include <stdint.h>

#include "base/error.h"

enum compile_flag {
    COMPILE_FOREIGN_KEYS,
    COMPILE_LEGACY_ALTER_TABLE,
    COMPILE_RECURSIVE_TRIGGERS,
    COMPILE_FLAGS,
};

/* One for each connection; zeros at first. The fields are private. */
struct compile_flags {
    bool is_located[COMPILE_FLAGS];
};

/* Also works in a transaction. The authorizer must trust the caller. Errors: SQLite's. */
[[nodiscard]] int compile_flags_set(struct compile_flags *f, sqlite3 *db, enum compile_flag flag, bool on,
                                    struct error *e);
/* Returns a number below 1 << COMPILE_FLAGS. If it is the same as when a statement was compiled, the flags
 * are the same, or SQLite compiles the statement again by itself. */
unsigned compile_flags_key(sqlite3 *db);
/* Makes SQLite compile each statement of DB again before its next run. */
void compile_flags_expire(sqlite3 *db);

#endif
