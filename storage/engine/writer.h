/* writer: the one connection that changes the database: a log entry in, results out. A function does what
 * that of the same name does for a store.
 *
 * An entry is applied so:
 *   1. Begin a transaction. If the entry has newer rules, or draws the id of the history, record that.
 *   2. For each command: set clock and random numbers from the entry, run it, and append its result. A
 * command that fails is undone, and its error is its result. One whose idempotency key is known does not run.
 *   3. If SQLite has ended the whole transaction for a command, note that command's result, roll back, and go
 *      to 1. The next attempt takes the noted result in place of running it, so the attempts end.
 *   4. Save index, term, time and digest in quorate_state, and commit. Nothing is synced: the log has the
 * entry.
 *   5. Tell the readers which tables have changed.
 * If this node fails on the way, all is rolled back, and the error is returned.
 *
 * Small entries that follow each other share steps 1, 4 and 5. If that fails, each is applied alone.
 * A trial (writer_try()) runs one command under limits, and always rolls back.
 *
 * One thread at a time. */
#ifndef QUORATE_STORAGE_ENGINE_WRITER_H
#define QUORATE_STORAGE_ENGINE_WRITER_H

#include "storage/command/store_types.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/connection.h"

struct writer;

/* Makes the database at PLACE if there is none, restores its state and digest. All three are kept. Errors: as
 * store_open(). */
int writer_new(const struct store_config *config, const struct connection_place *place,
               struct store_shared *shared, struct writer **ret_writer, struct error *e);
/* The last connection copies the WAL back and deletes it, unless writer_keep_wal() was called. NULL is fine.
 */
void writer_free(struct writer *w);
/* From now on the end of this connection leaves database file and WAL as they are. */
void writer_keep_wal(struct writer *w);

int writer_apply_some(struct writer *w, struct store_entry *entries, unsigned count, struct buf *results,
                      unsigned *ret_applied, struct error *e);
int writer_try(struct writer *w, const struct trial_limits *limits, const void *p, size_t n,
               struct trial *ret_trial, struct error *e);
/* Outside of entries: runs SQL of the store's own, or counts all tables anew if it is NULL. */
int writer_change_alone(struct writer *w, const char *sql, struct error *e);
int writer_leave_cluster(struct writer *w, struct error *e);
int writer_forget_keys(struct writer *w, struct error *e);
/* As store_position() and store_last_recount(). */
void writer_position(const struct writer *w, struct store_position *ret_position,
                     struct store_recount *ret_recount);
int writer_verify(struct writer *w, struct error *e);

#endif
