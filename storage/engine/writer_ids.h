/* writer_ids: tells the leader's counters of row ids (row_ids.h) what the writer does: each new id, and the
 * read and write set of each command that the leader has not noted before. It does nothing unless ids are
 * watched.
 *
 * Threads: that of the writer. */
#ifndef QUORATE_STORAGE_ENGINE_WRITER_IDS_H
#define QUORATE_STORAGE_ENGINE_WRITER_IDS_H

#include "storage/execute/sql.h"
#include "storage/row_ids/row_ids.h"

/* The caller owns the memory, and zeroes it first. */
struct writer_ids {
    bool is_muted; /* set by the owner while writes run that are rolled back in any case */

    /* Private. */
    struct row_ids *ids;
    struct rw_tracker tracker;
    struct rw_set rw_set;
    bool is_in_command;
};

/* IDS and DIGEST are kept. */
void writer_ids_init(struct writer_ids *w, struct row_ids *ids, struct digest *digest);
void writer_ids_close(struct writer_ids *w);

/* As sql_run(), without a timeout. */
[[nodiscard]] int writer_ids_run(struct writer_ids *w, struct sql *s, const struct command *command,
                                 struct buf *result, struct error *e);

#endif
