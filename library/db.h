/* db: implements struct quorate_db, the SQLite-like connection in quorate.h. A connection consists of an SQL
 * session (storage/command/stream.h) and the last error. A request that gets no answer is repeated; it still
 * takes effect at most once.
 *
 * Functions that return an int return an enum quorate_db_code, and leave it as the connection's last error.
 * Threads: any; requests run one at a time. */
#ifndef QUORATE_LIBRARY_DB_H
#define QUORATE_LIBRARY_DB_H

#include "library/stream_call.h"
#include "node/quorate.h"
#include "storage/command/step_words.h"

/* Takes a reference. A connection stays in memory until the last db_release(), even after
 * quorate_db_close(). */
struct quorate_db *db_hold(struct quorate_db *db);
void db_release(struct quorate_db *db);
bool db_is_closed(const struct quorate_db *db);
struct call_limits db_limits(struct quorate_db *db);

/* Clears the last error. */
int db_succeed(struct quorate_db *db);
/* Sets the connection's last result code to CODE (QUORATE_DB_ROW, QUORATE_DB_DONE or QUORATE_DB_OK), unless
 * the last code is an error. */
void db_note_step(struct quorate_db *db, enum quorate_db_code code);
/* Makes E the last error, with the matching enum quorate_db_code. */
int db_fail(struct quorate_db *db, const struct error *e);
/* The same for a statement that has failed with SQLite's extended CODE. */
int db_fail_sql(struct quorate_db *db, int code, const char *text);
int db_refuse(struct quorate_db *db, enum quorate_db_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns a copy of the last error. */
struct quorate_error db_copy_error(struct quorate_db *db);
/* Returns a copy of the last error's text. The caller frees it with free(). */
char *db_copy_message(struct quorate_db *db);

/* Sends STEPS, the encoded statements of one request. KIND says what they do, such as STEP_COMMIT; pass
 * STEP_READ if none can write. On success no step has failed, and the caller closes RET_REPLY. The reply to a
 * ROLLBACK may have no results. */
int db_run(struct quorate_db *db, const struct steps *steps, enum step_kind kind,
           struct stream_reply *ret_reply);
/* Like db_run(), but the request only fetches a statement's columns and parameters, and does not run it. */
int db_describe(struct quorate_db *db, const struct steps *steps, struct stream_reply *ret_reply);

#endif
