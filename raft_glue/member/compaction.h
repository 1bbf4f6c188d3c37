/* compaction: drops the log entries that the database holds durably, and describes the snapshot that replaces
 * them.
 *
 *   1. compaction_plan() finds the term and the configuration at the index, and the first entry that stays.
 *   2. The caller calls driver_compacted(), which may refuse.
 *   3. compaction_commit() saves the new beginning in meta, and only then trims the log. A crash in between
 *      leaves a log that is longer than meta says, which the next start trims.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_COMPACTION_H
#define QUORATE_RAFT_GLUE_MEMBER_COMPACTION_H

#include "base/buf.h"
#include "raft_glue/member/member_files.h"

struct compaction {
    struct member_files *files;
    struct buf configuration; /* of the snapshot that was described last */
};

struct compaction_plan {
    uint64_t trailing;       /* entries up to the index that stay */
    struct meta_state state; /* meta after the compaction */
};

void compaction_init(struct compaction *c, struct member_files *files);
void compaction_close(struct compaction *c);

/* Plans a compaction at the committed INDEX that keeps the entries from KEEP_FROM on. Changes nothing.
 * Errors: as snapshot_meta_set(). */
[[nodiscard]] int compaction_plan(const struct compaction *c, uint64_t index, uint64_t keep_from,
                                  struct compaction_plan *ret_plan, struct error *e);
/* Blocking. Meta must not have changed since the plan. Errors: those of meta_save(). */
[[nodiscard]] int compaction_commit(struct compaction *c, const struct compaction_plan *plan,
                                    struct error *e);

/* Snapshots for other nodes. Each configuration is borrowed until the next call. */

/* Describes the last compaction, for a member that has lost the entries that it replaced. Also works while
 * recovering. Errors: Q_NOT_FOUND there is none. */
[[nodiscard]] int compaction_last(struct compaction *c, struct consensus_snapshot *ret_snapshot,
                                  struct error *e);
/* Describes a snapshot of the database at INDEX, which is applied. Errors: Q_BUSY INDEX is not known to be
 * committed yet; Q_NOT_FOUND the log does not go back to INDEX; Q_TOO_BIG, Q_NOMEM, Q_CORRUPT, Q_IO. */
[[nodiscard]] int compaction_at(struct compaction *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                                struct error *e);
/* For a sole member that is recovering: describes a compaction at INDEX, which its database has applied.
 * Errors: Q_NOT_FOUND the log has no intact entry INDEX; Q_CONFLICT the last known configuration has other
 * members; as compaction_at(). */
[[nodiscard]] int compaction_alone(struct compaction *c, uint64_t index,
                                   struct consensus_snapshot *ret_snapshot, struct error *e);

#endif
