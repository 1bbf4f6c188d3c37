/* ahead: runs the leader's entries before they are in the log, and keeps what they did until they are
 * committed (docs/internals/decisions/0013-the-leader-executes-first.md).
 *
 *     speculative_state_run()       a writer at the head runs the entry ──> a *pending* entry: its layer,
 * results and news speculative_state_store()     the page writer stores the layers of the oldest pending
 * entries
 *
 * A pending entry is only a cache. The owner may free this object at any time; an ordinary writer then
 * applies the entries that reach the log.
 *
 * Threads: one at a time, with the linked SQLite selected. */
#ifndef QUORATE_STORAGE_ENGINE_SPECULATIVE_STATE_H
#define QUORATE_STORAGE_ENGINE_SPECULATIVE_STATE_H

#include "storage/engine/commit_news.h"
#include "storage/sqlite/connection.h"

struct speculative_state;

/* The database at PLACE is at POSITION, and no other connection writes it from now on. All pointers but
 * POSITION are kept. Errors: SQLite's. */
int speculative_state_new(const struct store_config *config, const struct connection_place *place,
                          struct store_shared *shared, const struct store_position *position,
                          struct speculative_state **ret_state, struct error *e);
/* As writer_free() and writer_keep_wal(). */
void speculative_state_free(struct speculative_state *s);
void speculative_state_keep_wal(struct speculative_state *s);

/* Drops the pending entries from INDEX on. */
void speculative_state_drop(struct speculative_state *s, uint64_t index);
/* The position after the last pending entry, or else that of the database. */
const struct store_position *speculative_state_position(const struct speculative_state *s);
/* As store_run_speculatively(), for the entry after that position. */
int speculative_state_run(struct speculative_state *s, const struct store_entry *entry,
                          const struct speculative_limits *limits, struct speculative_outcome *ret_outcome,
                          struct error *e);

/* The number of leading ENTRIES that speculative_state_store() can store. ENTRIES are the next committed
 * ones. */
unsigned speculative_state_count(const struct speculative_state *s, const struct store_entry *entries,
                                 unsigned count);
/* Stores COUNT such entries, publishes their news, and appends their results as store_apply_some() does.
 * *RET_NEWS, those of the last, is borrowed. After an error the database and RESULTS are unchanged, and A
 * must be freed. Errors: SQLite's. */
int speculative_state_store(struct speculative_state *s, struct store_entry *entries, unsigned count,
                            struct buf *results, const struct commit_news **ret_news, struct error *e);

#endif
