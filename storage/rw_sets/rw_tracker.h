/* rw_tracker: adds what the statements of a connection do to a footprint (rw_set.h). The writes come
 * from SQLite's hook. SQLite does not report reads, so they come from the words of each statement, and of the
 * views and triggers that it reaches:
 *
 *     FROM t WHERE id = 7, UPDATE t SET ... WHERE id = 7     reads that row, if `id` is the rowid of t
 *     any other t after FROM, JOIN, IN or UPDATE             reads the whole table
 *     INSERT INTO t                                          reads nothing, but its constraints find keys
 *
 * A statement of another kind, a table of SQLite's own, and most failures make the footprint unknown. The
 * module changes nothing in the database or the connection, so only the leader needs it.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_RW_SETS_RW_TRACKER_H
#define QUORATE_STORAGE_RW_SETS_RW_TRACKER_H

#include "storage/integrity/digest.h"
#include "storage/rw_sets/rw_set.h"

/* One per connection. The caller owns the memory, and zeroes it first. */
struct rw_tracker {
    /* Set by the owner. Each pointer may be NULL. */
    struct rw_set *into;
    void (*noted)(void *ctx, const struct access *access); /* called for each write, inside SQLite's hook */
    void *ctx;

    bool has_failed; /* True if a write has failed. The owner clears it. */

    /* Private. */
    struct schema_object *object; /* sorted by name */
    size_t count, cap;
    uint64_t schema, statements;
    uint64_t inserts_into; /* if the last statement is a plain INSERT whose triggers write nothing */
    bool knows_schema, has_clause;
};

/* Reads the schema if it has changed. Call before each command that the finder is to follow, while the
 * authorizer trusts the caller. Errors: failures of this node. */
int rw_tracker_update(struct rw_tracker *t, sqlite3 *db, const struct digest *digest, struct error *e);
void rw_tracker_close(struct rw_tracker *t);

/* Call if INTO is set: before the first step of a client's STATEMENT, which has its values; and when
 * a write has failed with SQLite's extended CODE. */
void rw_tracker_statement(struct rw_tracker *t, sqlite3_stmt *statement);
void rw_tracker_failed(struct rw_tracker *t, int code);
/* The callback for digest_watch_rows(), with the finder as its context. */
void rw_tracker_row(void *tracker, const char *table, int operation, int64_t before, int64_t after);

#endif
