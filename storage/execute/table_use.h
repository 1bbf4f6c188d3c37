/* table_use: the tables that a statement uses.
 *
 * table_use_ask() reads them from SQLite's program. That is exact, but compiles the statement once more, and
 * SQLite's authorizer is no substitute: it is not asked about a table that is copied whole, or joined with
 * USING.
 *
 * An open transaction must know before it compiles a statement whether that uses the stores, whose writes do
 * not wait for the turn. So table_use_bound() looks only for their names: in the statement, and in the views,
 * virtual tables, triggers and foreign keys that it reaches. It may find a table that is not used.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_EXECUTE_TABLE_USE_H
#define QUORATE_STORAGE_EXECUTE_TABLE_USE_H

#include "storage/command/touched.h"
#include "storage/integrity/digest.h"

struct table_use {
    /* The base (state.h) covers none of these three. */
    bool stores; /* a table of the stores */
    bool schema; /* the schema, which grows when a store is first used */
    bool header; /* user_version or application_id */

    bool clients;                 /* another table; only table_use_ask() sets it */
    struct touched_tables tables; /* always includes the schema */
};

static inline bool table_use_exceeds_base(const struct table_use *use)
{
    return use->stores || use->schema || use->header;
}

void table_use_init(struct table_use *use);
void table_use_add(struct table_use *use, const struct table_use *more);

/* SQL is one statement, which has passed expansion_check(). A virtual table, and a statement that neither
 * selects nor changes rows, count as any table. The authorizer must trust the caller. Errors: SQLite's. */
[[nodiscard]] int table_use_ask(sqlite3 *db, struct cursor sql, struct table_use *ret_use, struct error *e);

/* The names of one schema that lead to the stores. Memory of the caller, zeroed at first. */
struct store_names {
    /* Read-only. Besides its statements, a COMMIT writes the feeds and the node's own tables. True if that
     * can change another table, through a trigger or a foreign key action. */
    bool has_commit_effects;

    /* Private. */
    struct store_name *name;
    size_t count, cap;
    bool known;
    uint64_t schema;
    const struct digest *digest;
};

void table_use_close_names(struct store_names *names);
/* Reads the schema of DB, unless it is the same as in the last call. DIGEST is that of DB, and is kept.
 * Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int table_use_update_names(struct store_names *names, sqlite3 *db, const struct digest *digest,
                                         struct error *e);
/* Returns what SQL may use, except the clients' tables. WRITES is true if it may fire triggers. */
struct table_use table_use_bound(const struct store_names *names, struct cursor sql, bool writes);

#endif
