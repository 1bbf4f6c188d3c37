/* speculative_state: the leader's database with the entries that it has executed, but that Raft has not
 * committed yet (docs/internals/decisions/0013-the-leader-executes-first.md).
 *
 *     pending entry   an entry that has run here, and that the database does not contain yet
 *     layer           the pages that a pending entry has changed (page_layer.h)
 *     news            what the store publishes when the database contains an entry (commit_news.h)
 *
 * speculative_state_run() executes an entry before it is appended to the log, and keeps its layer, results
 * and news. No reader sees them. When the entry is committed, speculative_state_store() writes the layer to
 * the database, so the leader does not execute the entry again.
 *
 * A pending entry is only a cache. The owner may free this object at any time; an ordinary writer then
 * applies the entries that are committed.
 *
 * Threads: one at a time, with the linked SQLite selected. */
#ifndef QUORATE_STORAGE_ENGINE_SPECULATIVE_STATE_H
#define QUORATE_STORAGE_ENGINE_SPECULATIVE_STATE_H

#include "storage/engine/commit_news.h"
#include "storage/sqlite/connection.h"

struct speculative_state;

/* The database at PLACE must be at POSITION, and no other connection may write it from now on. All pointers
 * but POSITION are kept. Errors: SQLite's. */
[[nodiscard]] int speculative_state_new(const struct store_config *config,
                                        const struct connection_place *place, struct store_shared *shared,
                                        const struct store_position *position,
                                        struct speculative_state **ret_state, struct error *e);
/* As write_connection_close() and write_connection_keep_wal(). The first accepts NULL. */
void speculative_state_free(struct speculative_state *s);
void speculative_state_keep_wal(struct speculative_state *s);

/* Drops the pending entries from INDEX on. */
void speculative_state_drop(struct speculative_state *s, uint64_t index);
/* Returns the position after the last pending entry, or that of the database if none is pending. */
const struct store_position *speculative_state_position(const struct speculative_state *s);
/* As store_run_speculatively(), for the entry after that position. */
[[nodiscard]] int speculative_state_run(struct speculative_state *s, const struct store_entry *entry,
                                        const struct speculative_limits *limits,
                                        struct speculative_outcome *ret_outcome, struct error *e);

/* Returns how many leading ENTRIES are pending, so that speculative_state_store() can store them. ENTRIES
 * must be the next committed ones. */
unsigned speculative_state_count(const struct speculative_state *s, const struct store_entry *entries,
                                 unsigned count);
/* Stores COUNT such entries, publishes their news, and appends their results as store_apply_some() does.
 * *RET_NEWS is borrowed, and has the news of the last entry. After an error the database and RESULTS are
 * unchanged, and S must be freed. Errors: SQLite's. */
[[nodiscard]] int speculative_state_store(struct speculative_state *s, struct store_entry *entries,
                                          unsigned count, struct buf *results,
                                          const struct commit_news **ret_news, struct error *e);

#endif
