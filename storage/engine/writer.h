/* writer: the one connection that changes the database: a log entry in, results out. Each function behaves
 * like the store_*() function of the same name.
 *
 * The steps of applying an entry:
 *   1. Begin a transaction. If the entry raises the command version or sets the history id, record that.
 *   2. For each command: set clock and random numbers from the entry, run it, and append its result. A
 *      command that fails is undone, and its error is its result. A command whose idempotency key is known
 *      does not run.
 *   3. If a command made SQLite roll back the whole transaction, record that command's result, roll back, and
 *      go to 1. The next attempt uses the recorded result instead of running the command, so the number of
 *      attempts is bounded.
 *   4. Save index, term, time and digest in quorate_state, and commit. Nothing is synced, because the log has
 *      the entry.
 *   5. Collect the news for the readers (commit_news.h).
 * If this node fails in any step, everything is rolled back, and the error is returned.
 *
 * Consecutive small entries share steps 1, 4 and 5, for at most 10 ms. If that fails, each is applied alone,
 * and so are the next ones, until the wasted time is an eighth of theirs.
 *
 * The leader takes the same steps within limits, before the entry is in the log (writer_run_speculatively()).
 * It notes what fails, and other nodes copy that from the entry (refusals.h).
 * A trial (writer_try()) runs one command within limits, and always rolls back.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_ENGINE_WRITER_H
#define QUORATE_STORAGE_ENGINE_WRITER_H

#include "storage/command/store_types.h"
#include "storage/engine/commit_news.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/connection.h"

struct writer;

/* Creates the database at PLACE if there is none, and restores its state and digest. The writer keeps the
 * selected SQLite (dispatch.h). CONFIG, PLACE and SHARED are kept. Errors: as store_open(). */
[[nodiscard]] int writer_new(const struct store_config *config, const struct connection_place *place,
                             struct store_shared *shared, struct writer **ret_writer, struct error *e);

enum writer_role {
    WRITER_APPLIES,    /* it writes the database */
    WRITER_SPECULATES, /* on a speculative_vfs; only writer_run_speculatively() may be called */
    WRITER_OF_TRIAL,   /* on a private_vfs; only writer_try() may be called */
};
/* As writer_new(), for a database that the store has open. */
[[nodiscard]] int writer_new_beside(const struct store_config *config, const struct connection_place *place,
                                    struct store_shared *shared, enum writer_role role,
                                    struct writer **ret_writer, struct error *e);

enum writer_takeover {
    TAKEOVER_NONE,
    /* From the other SQLite of this process. Fails with Q_SQL if a value would change (added_defaults.h). */
    TAKEOVER_EXACT,
    /* From an SQLite that is not there to be compared. All indexes and the digest are computed anew. */
    TAKEOVER_BLIND,
};

/* As writer_new(), for a database that another SQLite has written. One transaction rebuilds its computed
 * indexes (computed_indexes.h) and records this SQLite. An earlier writer may stay open, and works on after
 * an error. Errors: also those of computed_indexes_rebuild(). */
[[nodiscard]] int writer_take_over(const struct store_config *config, const struct connection_place *place,
                                   struct store_shared *shared, enum writer_takeover takeover,
                                   struct writer **ret_writer, struct error *e);
/* As computed_indexes_need(). */
[[nodiscard]] int writer_takeover_bytes(struct writer *w, uint64_t *ret_bytes, struct error *e);
/* Closing the last connection checkpoints and deletes the WAL, unless writer_keep_wal() was called. Accepts
 * NULL. */
void writer_free(struct writer *w);
/* After this call, closing the connection leaves the database file and the WAL unchanged. */
void writer_keep_wal(struct writer *w);

[[nodiscard]] int writer_apply_some(struct writer *w, struct store_entry *entries, unsigned count,
                                    struct buf *results, unsigned *ret_applied, struct error *e);
/* Ends with SPECULATIVE_PASSED, SPECULATIVE_REFUSED or SPECULATIVE_NOT_ALONE. If the entry passes, a writer
 * with WRITER_SPECULATES commits it and appends its results. The other writer rolls it back in any case. */
[[nodiscard]] int writer_run_speculatively(struct writer *w, const struct store_entry *entry,
                                           const struct speculative_limits *limits, struct buf *results,
                                           struct speculative_outcome *ret_outcome, struct error *e);
/* True if a rollback in writer_run_speculatively() may have left traces. W must then be freed. */
bool writer_is_spoiled(const struct writer *w);
[[nodiscard]] int writer_try(struct writer *w, const struct trial_limits *limits, const void *p, size_t n,
                             struct trial *ret_trial, struct error *e);
/* Runs the store's own SQL outside of any entry, or recounts all tables if SQL is NULL. */
[[nodiscard]] int writer_change_outside_entry(struct writer *w, const char *sql, struct error *e);
[[nodiscard]] int writer_leave_cluster(struct writer *w, struct error *e);
[[nodiscard]] int writer_forget_keys(struct writer *w, struct error *e);
[[nodiscard]] int writer_forget_instructions(struct writer *w, struct error *e);
/* The news of the last commit, or else those of the whole database. They are borrowed until the next call. */
const struct commit_news *writer_news(const struct writer *w);
sqlite3 *writer_connection(const struct writer *w);
[[nodiscard]] int writer_verify(struct writer *w, struct error *e);

#endif
