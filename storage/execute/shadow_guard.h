/* shadow_guard: keeps a command out of the log if it uses a virtual table whose shadow tables have a foreign
 * key, an index or a trigger (storage/sql/shadow_tables.h). Earlier releases have stored such schemas. It
 * also finds the command that gives an R-tree such a user.
 *
 * It works only before the log: at the head, in a trial, and in an open transaction. So old entries keep
 * their results. */
#ifndef QUORATE_STORAGE_EXECUTE_SHADOW_GUARD_H
#define QUORATE_STORAGE_EXECUTE_SHADOW_GUARD_H

#include "storage/execute/sql_connection.h"

/* The caller owns the memory, which starts zeroed; the fields are private. */
struct shadow_guard {
    uint64_t schema;      /* digest_schema_sum() of USERS */
    struct buf users;     /* struct shadow_user */
    struct error refusal; /* of the running command */
};

/* Call it before a command. The authorizer of S then refuses each statement that uses such a table. It must
 * trust the caller now. With CHECKS_RESULTS, S->shadows is G until the end. Errors: SQLite's. */
[[nodiscard]] int shadow_guard_begin(struct shadow_guard *g, struct sql *s, bool checks_results,
                                     struct error *e);
/* Call it after the command. Returns true if it has refused a statement; E may be NULL, and gets the reason.
 */
bool shadow_guard_end(struct shadow_guard *g, struct sql *s, struct error *e);
/* Call it after a statement has changed the schema. The authorizer must trust the caller. Errors: Q_INVALID
 * the statement has added a user of a shadow table, and the command is refused; SQLite's. */
[[nodiscard]] int shadow_guard_check_result(struct shadow_guard *g, sqlite3 *db, struct error *e);
/* Keeps the running command out of the log for another reason, WHY. */
void shadow_guard_refuse(struct shadow_guard *g, const struct error *why);
/* False if the statement SQL cannot add such a user to an R-tree. */
bool shadow_guard_may_matter(const char *sql);
void shadow_guard_close(struct shadow_guard *g);

#endif
