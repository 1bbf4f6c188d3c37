/* program: reads the program that SQLite compiles for a statement (EXPLAIN). It includes the views, triggers,
 * generated columns and foreign keys that the statement reaches.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_STATEMENT_PROGRAM_H
#define QUORATE_STORAGE_STATEMENT_PROGRAM_H

#include <sqlite3.h>

#include "base/buf.h"

enum { PROGRAM_SCHEMA_ROOT = 1 }; /* the root page of sqlite_schema */

struct program {
    /* Of the current instruction. One that opens a table or an index has the cursor in P1, and the root page
     * in P2. */
    const char *opcode;
    int p1, p2;

    /* Private. */
    sqlite3_stmt *rows;
    int rc;
};

/* Compiles the first statement of SQL. SQLite runs most PRAGMAs at that time, unless the authorizer refuses
 * them. program_close() reports a failure. */
struct program program_open(sqlite3 *db, struct cursor sql);
/* Moves to the next instruction. Returns false at the end, and after a failure. */
bool program_next(struct program *p);
/* True if the opcode is one of OPCODES, as for text_is_one_of(). */
bool program_is(const struct program *p, const char *opcodes);
/* Returns SQLITE_DONE if all instructions were read, SQLITE_ROW if some are left, or SQLite's error. */
int program_close(struct program *p);

#endif
