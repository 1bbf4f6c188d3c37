/* checkpoint: copies the WAL back into the database file, on a connection of its own, and says up to which
 * applied index the database is durable.
 *
 * With synchronous=NORMAL nothing is durable until a checkpoint: it syncs the WAL, copies its pages into the
 * file and syncs that. Passive steps copy while the writer goes on, so each leaves a remainder. When the
 * remainder is small, the caller stops the writer for the rest: the last pages, their sync, and the start of
 * a new WAL, which would otherwise grow without end under a writer that never pauses.
 *
 * SQLite before 3.51.3 loses commits when the writer starts the WAL anew just after a checkpoint has read the
 * WAL's header (https://www.sqlite.org/wal.html#walresetbug). The writer can do so only when every page of
 * the WAL is in the file. So a step may run beside the writer only if the WAL holds pages that are not copied
 * yet: checkpoint_left() tells, and these pages stay there until the step copies them. */
#ifndef QUORATE_STORAGE_ENGINE_CHECKPOINT_H
#define QUORATE_STORAGE_ENGINE_CHECKPOINT_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/sqlite/connection.h"

struct checkpoint;

enum {
    CHECKPOINT_STEPS_MAX = 8,        /* beside the writer */
    CHECKPOINT_REMAINDER_PAGES = 64, /* small enough to stop the writer for */
};

/* Errors: SQLite's; Q_NOMEM. */
int checkpoint_new(const struct connection_place *place, struct checkpoint **ret_checkpoint, struct error *e);
/* Blocking, before anything is written: writes the WAL that an earlier process left once more, and syncs it.
 * If a sync failed then, the page cache shows bytes that no later sync would save (Rebello et al., "Can
 * Applications Recover from fsync Failures?", ATC'20); a checkpoint of those would outlive the WAL that it
 * came from, and after a power loss an older beginning of that WAL would be laid over newer pages. Errors:
 * SQLite's; Q_NOMEM. */
int checkpoint_settle(struct checkpoint *c, struct error *e);
/* NULL is fine. */
void checkpoint_free(struct checkpoint *c);
/* From now on the end of this connection leaves database file and WAL as they are. */
void checkpoint_keep_wal(struct checkpoint *c);

/* Syncs the WAL as far as it is written, and copies nothing. Errors: as store_checkpoint(). */
int checkpoint_sync_wal(struct checkpoint *c, struct error *e);

/* Cuts some megabytes off the WAL's file, but leaves KEEP_BYTES, and the WAL_PAGES that are in use, which
 * must be more than 0: an old WAL that is cut short would take back what a checkpoint has copied. The writer
 * is stopped during the call. *RET_MORE: there is more to cut. Errors: as store_checkpoint(). */
int checkpoint_trim_wal(struct checkpoint *c, uint64_t keep_bytes, uint64_t wal_pages, bool *ret_more,
                        struct error *e);

/* Pages in the WAL that are not in the file yet, or CHECKPOINT_LEFT_UNKNOWN, which is more than 0. It may say
 * fewer than there are, never more than 0 where there are none. INDEX is applied, and WAL_PAGES are in the
 * WAL since the last commit. The writer is stopped during the call. */
uint64_t checkpoint_left(const struct checkpoint *c, uint64_t index, uint64_t wal_pages);
#define CHECKPOINT_LEFT_UNKNOWN UINT64_MAX
/* Copies and syncs what the WAL holds, while the writer goes on. checkpoint_left() was more than 0, and no
 * step has run since. Errors: as store_checkpoint(). */
int checkpoint_step(struct checkpoint *c, struct error *e);

struct checkpoint_end {
    uint64_t index; /* applied */
    bool whole;     /* the file alone holds it: no reader kept a page in the WAL */
    bool anew;      /* the next commit starts the WAL anew */
    uint64_t bytes; /* of the file */
};
/* The rest, while the writer is stopped. It waits for no reader: unless the file is whole, INDEX is durable
 * only after checkpoint_sync_wal(). Errors: as store_checkpoint(). */
int checkpoint_finish(struct checkpoint *c, struct checkpoint_end *ret_end, struct error *e);

#endif
