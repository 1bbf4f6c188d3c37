/* ahead: runs the leader's entries before they are in the log, and keeps what they did until they are
 * committed (docs/internals/decisions/0013-the-leader-executes-first.md).
 *
 *     ahead_run()       a writer at the head runs the entry ──> a *pending* entry: its layer, results and
 * news ahead_store()     the page writer stores the layers of the oldest pending entries
 *
 * A pending entry is only a cache. The owner may free this object at any time; an ordinary writer then
 * applies the entries that reach the log.
 *
 * Threads: one at a time, with the linked SQLite selected. */
#ifndef QUORATE_STORAGE_ENGINE_SPECULATIVE_STATE_H
#define QUORATE_STORAGE_ENGINE_SPECULATIVE_STATE_H

#include "storage/engine/commit_news.h"
#include "storage/sqlite/connection.h"

struct ahead;

/* The database at PLACE is at POSITION, and no other connection writes it from now on. All pointers but
 * POSITION are kept. Errors: SQLite's. */
int ahead_new(const struct store_config *config, const struct connection_place *place,
              struct store_shared *shared, const struct store_position *position, struct ahead **ret_ahead,
              struct error *e);
/* As writer_free() and writer_keep_wal(). */
void ahead_free(struct ahead *a);
void ahead_keep_wal(struct ahead *a);

/* Drops the pending entries from INDEX on. */
void ahead_drop(struct ahead *a, uint64_t index);
/* The position after the last pending entry, or else that of the database. */
const struct store_position *ahead_position(const struct ahead *a);
/* As store_run_ahead(), for the entry after that position. */
int ahead_run(struct ahead *a, const struct store_entry *entry, const struct head_limits *limits,
              struct head_outcome *ret_outcome, struct error *e);

/* The number of leading ENTRIES that ahead_store() can store. ENTRIES are the next committed ones. */
unsigned ahead_count(const struct ahead *a, const struct store_entry *entries, unsigned count);
/* Stores COUNT such entries, publishes their news, and appends their results as store_apply_some() does.
 * *RET_NEWS, those of the last, is borrowed. After an error the database and RESULTS are unchanged, and A
 * must be freed. Errors: SQLite's. */
int ahead_store(struct ahead *a, struct store_entry *entries, unsigned count, struct buf *results,
                const struct commit_news **ret_news, struct error *e);

#endif
