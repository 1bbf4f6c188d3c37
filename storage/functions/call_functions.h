/* call_functions: the SQL functions that procedures are built from. From COMMAND_VERSION_1 on, every
 * statement may use them.
 *
 *     now_ms()                        Unix time in ms: of the log entry in a write, of the machine in a read
 *     ms(VALUE)                       a duration such as '30s', '1.5h' or -250 in ms; NULL for NULL
 *     next_id()                       a number larger than all earlier ones; only in writes. It keeps
 *                                     growing when the content is restored elsewhere, and stays below 2^53
 *     content_id(VALUE)               the SHA-256 of its bytes, in 64 lower case hexadecimal digits
 *     pseudonym(VALUE)                a name such as 'anon_5f0c...' that is always the same for VALUE, and
 *                                     does not reveal it; such a name stays as it is. Only in reads: its key
 *                                     is not in the database, so other nodes get the result
 *     assert(CONDITION, CODE, TEXT)   NULL, or the request fails with "CODE: TEXT" and is rolled back
 */
#ifndef QUORATE_STORAGE_FUNCTIONS_CALL_FUNCTIONS_H
#define QUORATE_STORAGE_FUNCTIONS_CALL_FUNCTIONS_H

#include <stdint.h>

#include "storage/command/store_types.h"
#include "storage/sql/authorizer.h"

/* The caller owns the memory; the fields are private. Zeroed until attached. */
struct call_functions {
    unsigned magic;
    sqlite3 *db;
    struct authorizer *authorizer;
    sqlite3_stmt *last, *save;
    uint64_t drawn; /* public: the number of generated ids, including those rolled back */
};

/* Adds the functions to DB. F and AUTHORIZER are kept until call_functions_detach(), which comes before
 * sqlite3_close(). The authorizer must trust the caller. Errors: SQLite's. */
[[nodiscard]] int call_functions_attach(struct call_functions *f, sqlite3 *db, struct authorizer *authorizer,
                                        struct error *e);
/* As next_id(). The authorizer must trust the caller. Returns SQLite's code. */
int call_functions_next_id(struct call_functions *f, int64_t *ret_id);
/* On a zeroed or detached F it does nothing. */
void call_functions_detach(struct call_functions *f);
/* Adds the functions to a read-only connection. next_id() fails there, and so does pseudonym() until
 * call_functions_add_pseudonym(). Errors: SQLite's. */
[[nodiscard]] int call_functions_attach_reader(sqlite3 *db, struct error *e);

/* Makes pseudonym() work. HASH and CTX are kept until sqlite3_close(). Errors: SQLite's. */
[[nodiscard]] int call_functions_add_pseudonym(sqlite3 *db, keyed_hash hash, void *ctx, struct error *e);
/* Makes now_ms() of a reader subtract *AHEAD_MS, which is kept, from the machine's time. */
[[nodiscard]] int call_functions_correct_now(sqlite3 *db, _Atomic int64_t *ahead_ms, struct error *e);

/* Returns the time of DB's clock in ms since 1970. In a write, that is the time of the log entry. */
int64_t call_functions_now_ms(sqlite3 *db);

#endif
