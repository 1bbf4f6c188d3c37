/* kept_statements: a connection's cache of the compiled statements of clients.
 *
 * A cached statement must behave like a newly compiled statement, and run as many instructions, because a
 * restarted node has an empty cache. So it is used only for the same text under the same conditions, and only
 * while SQLite has no reason to recompile it. A text is cached when it is seen for the second time.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_EXECUTE_KEPT_STATEMENTS_H
#define QUORATE_STORAGE_EXECUTE_KEPT_STATEMENTS_H

#include <sqlite3.h>

#include "base/buf.h"

enum { KEPT_SETS = 32, KEPT_WAYS = 4, KEPT_SEEN = 1024, KEPT_SQL_MAX = 8192 };

/* What compiling depends on, besides the text. */
struct kept_conditions {
    uint64_t schema_version, schema_sum;
    uint64_t settings; /* of the stream, the command version, and the rights */
};

struct kept_key {
    struct cursor sql; /* borrowed */
    struct kept_conditions conditions;
    uint64_t hash;
};

/* The caller owns the memory, zeroes it, and sets the public fields. */
struct kept_statements {
    size_t bytes_max;
    /* True if SQLite has changed a setting without expiring the statements. The owner clears it between two
     * transactions. */
    bool suspended;

    /* Private. */
    struct kept_statement *set[KEPT_SETS][KEPT_WAYS]; /* most recently used first */
    uint8_t seen[KEPT_SEEN];
    size_t bytes;
};

/* Finalizes all statements. Call it before sqlite3_close(). */
void kept_statements_clear(struct kept_statements *k);

struct kept_key kept_key_of(struct cursor sql, const struct kept_conditions *conditions);
/* Returns the cached statement, or NULL. It is borrowed until the next call of another function. */
sqlite3_stmt *kept_statements_find(struct kept_statements *k, const struct kept_key *key);
/* Makes a statement that was found ready for its next run. */
void kept_statements_reset(sqlite3_stmt *statement);
/* Keeps or finalizes STATEMENT, which was compiled for KEY. */
void kept_statements_offer(struct kept_statements *k, const struct kept_key *key, sqlite3_stmt *statement);

#endif
