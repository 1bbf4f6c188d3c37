/* kept_statements: the compiled statements of clients that one connection keeps for their next run.
 *
 * A kept statement must do what a new one would do, with as many instructions: a node that has restarted
 * keeps none. So it is used only for the same text and the same conditions, and only while SQLite has no
 * reason to compile it again. A text is kept when it comes for the second time.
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

/* Memory of the caller; zeros, but for the first part. */
struct kept_statements {
    size_t bytes_max;
    /* SQLite has changed a setting without marking the statements as old. The owner clears it between two
     * transactions. */
    bool suspended;

    /* Private. */
    struct kept_statement *set[KEPT_SETS][KEPT_WAYS]; /* the one that was used last comes first */
    uint8_t seen[KEPT_SEEN];
    size_t bytes;
};

/* Finalizes all; before sqlite3_close(). */
void kept_statements_clear(struct kept_statements *k);

struct kept_key kept_key_of(struct cursor sql, const struct kept_conditions *conditions);
/* Borrowed until the next call of another function. NULL: there is none. */
sqlite3_stmt *kept_statements_find(struct kept_statements *k, const struct kept_key *key);
/* Makes a statement that was found ready for its next run. */
void kept_statements_reset(sqlite3_stmt *statement);
/* Keeps or finalizes STATEMENT, which was compiled for KEY. */
void kept_statements_offer(struct kept_statements *k, const struct kept_key *key, sqlite3_stmt *statement);

#endif
