/* store_names: finds the tables of the stores that a statement may use. These tables change while a
 * transaction is open, because their writes do not wait for the turn.
 *
 * It looks for names in the statement's text, and in the text of the views, virtual tables and triggers that
 * the statement reaches. So it may find a table that is not used. SQLite's authorizer would miss some: it is
 * not asked about a table that is copied whole, joined with USING, or the content of a full-text table. */
#ifndef QUORATE_STORAGE_ENGINE_STORE_NAMES_H
#define QUORATE_STORAGE_ENGINE_STORE_NAMES_H

#include <sqlite3.h>

#include "base/buf.h"
#include "storage/command/touched.h"
#include "storage/integrity/digest.h"

/* The objects that statements may use and that the base (state.h) does not cover. */
struct store_use {
    bool stores;                  /* a table of the stores */
    bool schema;                  /* the schema, which grows when a store is first used */
    bool header;                  /* user_version or application_id */
    struct touched_tables tables; /* of the stores, and the schema */
};

void store_use_init(struct store_use *use);
void store_use_add(struct store_use *use, const struct store_use *more);

/* The names of one schema that lead to the stores. Memory of the caller, zeroed at first; private. */
struct store_names {
    struct store_name *name;
    size_t count, cap;
    bool known, base_covers_namesakes;
    uint64_t schema;
    const struct digest *digest;
};

void store_names_close(struct store_names *names);
/* Reads the schema of DB, unless it is the same as in the last call. DIGEST is that of DB, and is kept. If
 * BASE_COVERS_NAMESAKES is false, a client's table with the name of a store's counts as the store's. Errors:
 * SQLite's; Q_NOMEM. */
int store_names_update(struct store_names *names, sqlite3 *db, const struct digest *digest,
                       bool base_covers_namesakes, struct error *e);
/* Returns what the statement SQL may use. WRITES is true if it may fire triggers. */
struct store_use store_names_find(const struct store_names *names, struct cursor sql, bool writes);

#endif
