/* writer: applies committed entries to the database, by executing their statements (executor.h).
 *
 * It commits without a sync, because the log has the entry. If this node fails in any step, everything is
 * rolled back, and the error is returned.
 *
 * Consecutive small entries share a transaction, for at most 10 ms. If that fails, each is applied alone, and
 * so are the next ones, until the wasted time is an eighth of theirs.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_ENGINE_WRITER_H
#define QUORATE_STORAGE_ENGINE_WRITER_H

#include "storage/engine/executor.h"
#include "storage/older/sqlite_choice.h"

struct writer {
    struct executor executor;
    /* Private. After a shared transaction has failed, entries are applied alone: those up to this index, and
     * then more until they have taken this time. */
    uint64_t alone_until_index, alone_ns;
};

/* As write_connection_open(). The writer keeps the selected SQLite (dispatch.h). */
[[nodiscard]] int writer_new(const struct store_config *config, const struct connection_place *place,
                             struct store_shared *shared, enum state_other_sqlite other,
                             struct writer **ret_writer, struct error *e);
/* As write_connection_close(). Accepts NULL. */
void writer_free(struct writer *w);

/* As store_apply_some(). */
[[nodiscard]] int writer_apply_some(struct writer *w, struct store_entry *entries, unsigned count,
                                    struct buf *results, unsigned *ret_applied, struct error *e);
/* As store_edit(). */
[[nodiscard]] int writer_edit(struct writer *w, enum store_edit edit, struct error *e);

/* As writer_new(), for a database that another SQLite has written. One transaction rebuilds its computed
 * indexes (computed_indexes.h) and records this SQLite. An earlier writer may stay open, and works on after
 * an error. Errors: also those of computed_indexes_rebuild(). */
[[nodiscard]] int writer_take_over(const struct store_config *config, const struct connection_place *place,
                                   struct store_shared *shared, enum sqlite_takeover takeover,
                                   struct writer **ret_writer, struct error *e);

#endif
