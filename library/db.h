/* db: a connection of quorate.h. It consists of a stream (storage/command/stream.h) and the last error. A
 * request that gets no answer is repeated; it still takes effect at most once.
 *
 * Functions that return an int return an enum quorate_db_code, and leave it as the connection's last error.
 * Threads: any; requests run one at a time. */
#ifndef QUORATE_LIBRARY_DB_H
#define QUORATE_LIBRARY_DB_H

#include "library/stream_call.h"
#include "node/quorate.h"
#include "storage/command/step_words.h"

/* A connection stays in memory, also after quorate_db_close(), until the last release. */
struct quorate_db *db_hold(struct quorate_db *db);
void db_release(struct quorate_db *db);
bool db_is_closed(const struct quorate_db *db);
struct call_limits db_limits(struct quorate_db *db);

/* Forgets the last error. */
int db_succeed(struct quorate_db *db);
/* Unless there is an error, the last code becomes CODE: QUORATE_DB_ROW, QUORATE_DB_DONE or QUORATE_DB_OK. */
void db_note_step(struct quorate_db *db, enum quorate_db_code code);
/* Makes E the last error, with the code that stands for it. */
int db_fail(struct quorate_db *db, const struct error *e);
int db_refuse(struct quorate_db *db, enum quorate_db_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The text of the last error. Returned: free(). */
char *db_copy_message(struct quorate_db *db);

/* Runs STEPS. KIND is that of their statement, or STEP_READ for any that cannot write. After success no step
 * has failed, and RET_REPLY is to be closed; that of a ROLLBACK may have no outcomes. */
int db_run(struct quorate_db *db, const struct steps *steps, enum step_kind kind,
           struct stream_reply *ret_reply);
/* The same for a step that describes. */
int db_describe(struct quorate_db *db, const struct steps *steps, struct stream_reply *ret_reply);

#endif
