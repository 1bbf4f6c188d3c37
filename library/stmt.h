/* stmt: a prepared statement of quorate.h. Each run passes its SQL and values, and the node finds the
 * compiled statement by that text. A query on the calling thread stays open while it has further rows
 * (open_reads.h).
 *
 *     READY -- a run --> RAN -- step --> STEPPED -- no more rows, or an error --> ENDED
 *       ^                                                                           |
 *       `------------------------ reset, or the next step --------------------------'
 *
 * Functions that return an int return an enum quorate_db_code, as those of db.h. Threads: one at a time. */
#ifndef QUORATE_LIBRARY_STMT_H
#define QUORATE_LIBRARY_STMT_H

#include "library/bindings.h"
#include "library/db.h"
#include "library/rows.h"

/* Creates a statement from the N bytes of SQL, without a request to the node. It has no parameter names, and
 * no columns before its first step. The caller frees it with quorate_finalize(). */
int stmt_new(struct quorate_db *db, const char *sql, size_t n, struct quorate_stmt **ret_stmt);
/* Like stmt_new(), but sends a request that compiles the statement. */
int stmt_prepare(struct quorate_db *db, const char *sql, size_t n, struct quorate_stmt **ret_stmt);

struct rows *stmt_rows(struct quorate_stmt *s);
struct bindings *stmt_bindings(struct quorate_stmt *s);
bool stmt_is_reset(const struct quorate_stmt *s);
/* As quorate_stmt_readonly(), but false for statements such as BEGIN and COMMIT. */
bool stmt_is_query(struct quorate_stmt *s);

/* Resets S and runs it to its end. Its next step gives the first row. */
int stmt_run(struct quorate_stmt *s);

/* Identifies the result of a statement's last successful run, so that quorate_wait_change() can detect a
 * change. */
struct stmt_seen {
    bool ran;
    uint64_t index; /* The statement saw the database at this Raft log index. */
    bool has_hash;  /* false if the run was reset or has failed before all its rows were known */
    uint64_t hash;  /* a hash of the columns and rows that the statement returned */
};
/* Call it after stmt_run() or a reset. */
struct stmt_seen stmt_seen(const struct quorate_stmt *s);

#endif
