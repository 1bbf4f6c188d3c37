/* given_ids: lets an INSERT use row ids that the leader has reserved (row_ids.h), instead of the highest id
 * of its table plus one.
 *
 * The module rewrites the statement, so that an SQL function supplies each id that is NULL or missing
 * (insert_form.h). The ids of one statement are consecutive. The first id is the first parameter of the
 * statement, if that is an integer with one of these names (ABILITY_GIVEN_IDS):
 *
 *     GIVEN_IDS_EXACT      use exactly this id, because a client has seen it in its open transaction
 *     GIVEN_IDS_AT_LEAST   use this id, or the one that SQLite would choose if that is higher
 *
 * Only a plain INSERT or REPLACE (insert_form.h) gets ids. If it can insert several rows, it must not specify
 * an id itself, and no trigger may name its table. SQLite chooses all other ids. That includes the ids of
 * inserts in triggers, procedures and scripts, and those of a table that both has a trigger and is filled by
 * a trigger.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_ROW_IDS_GIVEN_IDS_H
#define QUORATE_STORAGE_ROW_IDS_GIVEN_IDS_H

#include "storage/integrity/digest.h"
#include "storage/sql/insert_form.h"

#define GIVEN_IDS_EXACT    "[id]"
#define GIVEN_IDS_AT_LEAST "[id or more]"
constexpr int64_t GIVEN_IDS_MAX = INT64_C(1) << 62; /* SQLite chooses any higher ids */

enum { GIVEN_IDS_TABLES = 32 };

/* One per connection. The caller owns the memory, and zeroes it first. */
struct given_ids {
    /* Set by the owner. For a statement without the parameter, RESERVE returns the first of COUNT ids above
     * HIGHEST, or 0 for none. If RESERVE is NULL, SQLite chooses. */
    int64_t (*reserve)(void *ctx, const char *table, int64_t highest, uint32_t count);
    void *ctx;
    bool checks; /* Set it to check whether an exact id is in use already. */

    /* The owner reads these after a statement. */
    bool is_taken;    /* True if CHECKS found an id in use. The owner clears it. */
    bool is_below;    /* True if CHECKS found a higher id. The owner clears it. */
    int64_t reserved; /* the result of RESERVE */
    int64_t next;     /* one past the last id that the statement used */

    /* Private. */
    sqlite3 *db;
    const struct digest *digest;
    struct id_table *known[GIVEN_IDS_TABLES], *table; /* TABLE: of the statement; NULL: SQLite chooses */
    unsigned replaced;
    uint64_t schema;
    struct insert_form form;
    enum { IDS_RESERVED, IDS_EXACT, IDS_AT_LEAST } how;
    bool hides_id;        /* True if the next call of the function is for a BEFORE trigger. */
    int64_t first, given; /* the parameter's value; the highest explicit id in the statement so far */
};

/* Adds the SQL function to DB, unless DB already has it. DB and DIGEST are kept. Errors: SQLite's. */
[[nodiscard]] int given_ids_attach(struct given_ids *ids, sqlite3 *db, const struct digest *digest,
                                   struct error *e);
/* Before sqlite3_close(). */
void given_ids_close(struct given_ids *ids);

/* Called before each string of a client, while the authorizer trusts the caller. Removes the id parameter
 * from TEXT, which is kept until the statement ends. Errors: failures of this node. */
[[nodiscard]] int given_ids_begin(struct given_ids *ids, struct command_sql *text, struct error *e);
/* True if the current string is an INSERT that gets its ids from this module. */
static inline bool given_ids_is_active(const struct given_ids *ids)
{
    return ids->table != NULL;
}
/* Appends the text to compile in place of the current string. False if the string needs no rewriting. */
bool given_ids_rewrite(const struct given_ids *ids, struct buf *out);
/* Called after the string. */
void given_ids_end(struct given_ids *ids);

/* Appends STATEMENT, which is encoded as in a command, with NAME = FIRST as its first parameter. */
void given_ids_put_statement(struct buf *out, struct cursor statement, const char *name, int64_t first);

#endif
