/* rw_tracker: records what the statements of one connection read and write, in a read and write set
 * (rw_set.h).
 *
 * SQLite's preupdate hook reports the written rows. SQLite does not report reads, so the tracker derives them
 * from the text of each statement, and of the views and triggers that it reaches:
 *
 *     FROM t WHERE id = 7, UPDATE t SET ... WHERE id = 7     reads that row, if `id` is the rowid of t
 *     any other t after FROM, JOIN, IN or UPDATE             reads the whole table
 *     INSERT INTO t                                          reads nothing, but its constraints find keys
 *
 * The set becomes unknown at any other kind of statement, at a use of one of SQLite's own tables, and at most
 * failures. The tracker changes neither the database nor the connection, so only the leader needs it.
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
    /* The table of the last statement, if that is a plain INSERT whose triggers write nothing. */
    uint64_t inserts_into;
    bool knows_schema, has_clause;
};

/* Reads the schema if it has changed. Call it before each command that is to be tracked, while the authorizer
 * trusts the caller. Errors: failures of this node. */
[[nodiscard]] int rw_tracker_update(struct rw_tracker *t, sqlite3 *db, const struct digest *digest,
                                    struct error *e);
void rw_tracker_close(struct rw_tracker *t);

/* Call these two only if INTO is set. Call the first before the first step of a client's STATEMENT, with its
 * parameters bound. Call the second when a write has failed with SQLite's extended CODE. */
void rw_tracker_statement(struct rw_tracker *t, sqlite3_stmt *statement);
void rw_tracker_failed(struct rw_tracker *t, int code);
/* The callback for digest_watch_rows(), with the tracker as its context. */
void rw_tracker_row(void *tracker, const char *table, int operation, int64_t before, int64_t after);

#endif
