/* checkpoint: copies the WAL into the database file, on a connection of its own, and reports the applied
 * index up to which the database is durable.
 *
 * With synchronous=NORMAL nothing is durable until a checkpoint, which syncs the WAL, copies its pages into
 * the file and syncs the file. Passive steps copy while the writer runs, so each leaves a remainder. When the
 * remainder is small, the caller stops the writer for the rest: the last pages, their sync, and the restart
 * of the WAL. Without that stop, the WAL would grow without limit under a writer that never pauses.
 *
 * SQLite before 3.51.3 loses commits when the writer restarts the WAL just after a checkpoint has read the
 * WAL's header (https://www.sqlite.org/wal.html#walresetbug). The writer can do so only when every page of
 * the WAL is in the file. So a step may run concurrently with the writer only if the WAL holds pages that are
 * not copied yet. checkpoint_left() reports such pages, and they stay there until the step copies them. */
#ifndef QUORATE_STORAGE_ENGINE_CHECKPOINT_H
#define QUORATE_STORAGE_ENGINE_CHECKPOINT_H

#include <stdint.h>

#include "storage/sqlite/connection.h"

struct checkpoint;

enum {
    CHECKPOINT_STEPS_MAX = 8,        /* steps while the writer runs */
    CHECKPOINT_REMAINDER_PAGES = 64, /* small enough to stop the writer for */
};

/* Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int checkpoint_new(const struct connection_place *place, struct checkpoint **ret_checkpoint,
                                 struct error *e);
/* As connection_ignore_bad_schema(). Only checkpoint_finish() reads the schema again. */
void checkpoint_ignore_bad_schema(struct checkpoint *c, bool ignores);
/* Rewrites and syncs the WAL that an earlier process left. Blocking; call it before anything is written.
 * Otherwise (Rebello et al., "Can Applications Recover from fsync Failures?", ATC'20):
 * 1. A sync of the WAL fails in the earlier process. The page cache still shows the bytes, but no later sync
 *    saves them.
 * 2. This process checkpoints those frames into the database file.
 * 3. After a power loss only an older prefix of the WAL is left, and recovery lays it over newer pages.
 * Errors: SQLite's; Q_NOMEM. */
[[nodiscard]] int checkpoint_settle(struct checkpoint *c, struct error *e);
/* Looks in the WAL for a commit that another program has made while the store was closed. Each commit of the
 * store writes the page of quorate_state, so it finds one that does not. Errors: SQLite's. */
[[nodiscard]] int checkpoint_find_foreign_commit(struct checkpoint *c, bool *ret_found, struct error *e);
/* True if the WAL index was deleted or replaced. Its locks then keep no other program from changing the WAL.
 */
bool checkpoint_has_lost_index(struct checkpoint *c);
/* Truncates the WAL after the last frame of the store, or before the first one that another program has
 * overwritten or removed. No other connection may be in use, and all must be closed afterwards. Errors:
 * SQLite's. */
[[nodiscard]] int checkpoint_keep_own_frames(struct checkpoint *c, struct error *e);
/* Accepts NULL. */
void checkpoint_free(struct checkpoint *c);
/* After this call, closing the connection leaves the database file and the WAL unchanged. */
void checkpoint_keep_wal(struct checkpoint *c);

/* Syncs the WAL as far as it is written, and copies nothing. Errors: as checkpointer_run(). */
[[nodiscard]] int checkpoint_sync_wal(struct checkpoint *c, struct error *e);

/* Truncates the WAL file by at most 2 MiB, but keeps KEEP_BYTES and the WAL_PAGES that are in use.
 * WAL_PAGES must be above 0: recovery from a truncated old WAL would undo what a checkpoint has copied. The
 * writer is stopped during the call. *RET_MORE is true if more can be truncated. Errors: as
 * checkpointer_run(). */
[[nodiscard]] int checkpoint_trim_wal(struct checkpoint *c, uint64_t keep_bytes, uint64_t wal_pages,
                                      bool *ret_more, struct error *e);

/* Returns the number of WAL pages that are not in the file yet, or CHECKPOINT_LEFT_UNKNOWN, which is above 0.
 * The number may be too low, but is never above 0 if no page is left. INDEX is the applied index, and
 * WAL_PAGES is the WAL's size at the last commit. The writer is stopped during the call. */
uint64_t checkpoint_left(const struct checkpoint *c, uint64_t index, uint64_t wal_pages);
constexpr uint64_t CHECKPOINT_LEFT_UNKNOWN = UINT64_MAX;
/* Copies and syncs the WAL's pages while the writer runs. checkpoint_left() must have returned more than 0
 * since the last step. Errors: as checkpointer_run(). */
[[nodiscard]] int checkpoint_step(struct checkpoint *c, struct error *e);

struct checkpoint_end {
    uint64_t index;    /* applied */
    bool whole;        /* true if the file alone holds INDEX: no reader kept a page in the WAL */
    bool restarts_wal; /* true if the next commit restarts the WAL */
    uint64_t bytes;    /* of the file */
};
/* Copies the remaining pages while the writer is stopped. Waits for no reader: unless WHOLE is true, INDEX is
 * durable only after checkpoint_sync_wal(). Errors: as checkpointer_run(). */
[[nodiscard]] int checkpoint_finish(struct checkpoint *c, struct checkpoint_end *ret_end, struct error *e);

#endif
