/* given_ids: lets an INSERT use row ids that the leader has reserved (row_ids.h), in place of the highest id
 * of its table plus one. It compiles the statement with a function in place of each id that is NULL or
 * missing (insert_form.h). The ids of one statement follow each other. The first one comes from the first
 * parameter of the statement, if that is an integer with one of these names (ABILITY_GIVEN_IDS):
 *
 *     GIVEN_IDS_EXACT      this id, which a client has seen in its open transaction
 *     GIVEN_IDS_AT_LEAST   this id, or the one that SQLite would take if that is higher
 *
 * SQLite still chooses the ids in triggers, procedures and scripts, behind WITH, of a SELECT that has the id
 * among its values, and of a table that has a trigger and is filled by one.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_EXECUTE_GIVEN_IDS_H
#define QUORATE_STORAGE_EXECUTE_GIVEN_IDS_H

#include "storage/integrity/digest.h"
#include "storage/sql/insert_form.h"

#define GIVEN_IDS_EXACT    "[id]"
#define GIVEN_IDS_AT_LEAST "[id or more]"
#define GIVEN_IDS_MAX      (INT64_C(1) << 62) /* above it SQLite chooses */

enum { GIVEN_IDS_TABLES = 32 };

/* Of one connection. Memory of the caller; zeros at first. */
struct given_ids {
    /* For the owner to set. Without a parameter, RESERVE gives the first of COUNT ids above HIGHEST; 0: none.
     * NULL: SQLite chooses. */
    int64_t (*reserve)(void *ctx, const char *table, int64_t highest, uint32_t count);
    void *ctx;
    bool checks; /* whether an exact id is in use */

    /* To be read after a statement. */
    bool is_taken;    /* CHECKS has found one. The owner clears it */
    int64_t reserved; /* what RESERVE gave */
    int64_t next;     /* behind the last id that it has used */

    /* Private. */
    sqlite3 *db;
    const struct digest *digest;
    struct id_table *known[GIVEN_IDS_TABLES], *table; /* TABLE: of the statement; NULL: SQLite chooses */
    unsigned replaced;
    uint64_t schema;
    struct insert_form form;
    enum { IDS_RESERVED, IDS_EXACT, IDS_AT_LEAST } how;
    int64_t first, given; /* of the parameter; the highest that a row of the statement has had */
};

/* Adds the function to DB, unless it has it. DB and DIGEST are kept. Errors: SQLite's. */
int given_ids_attach(struct given_ids *ids, sqlite3 *db, const struct digest *digest, struct error *e);
/* Before sqlite3_close(). */
void given_ids_close(struct given_ids *ids);

/* Before each string of a client; the authorizer trusts the caller. Takes the parameter off TEXT, which is
 * kept until the statement ends. Errors: this node's. */
int given_ids_begin(struct given_ids *ids, struct command_sql *text, struct error *e);
/* Whether that string is an INSERT that gets its ids here. */
static inline bool given_ids_apply(const struct given_ids *ids)
{
    return ids->table != NULL;
}
/* Appends the text that is to be compiled for it. False: it stays as it is. */
bool given_ids_rewrite(const struct given_ids *ids, struct buf *out);
/* After that string. */
void given_ids_end(struct given_ids *ids);

/* Appends STATEMENT, whose bytes are those of a command, with the parameter NAME before the others. */
void given_ids_put_statement(struct buf *out, struct cursor statement, const char *name, int64_t first);

#endif
