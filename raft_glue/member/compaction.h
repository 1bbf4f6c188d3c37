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

#include <raft.h>

#include "base/buf.h"
#include "raft_glue/member/member_files.h"

struct compaction {
    struct member_files *files;
    struct buf configuration; /* of the snapshot that was described last */
};

struct compaction_plan {
    struct raft_snapshot_metadata metadata; /* the caller closes its configuration */
    uint64_t trailing;                      /* entries up to the index that stay */
    struct meta_state state;                /* meta after the compaction */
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

/* Snapshots for other nodes. TERM is the current one. Each configuration is borrowed until the next call. */

/* As consensus_compaction(). */
[[nodiscard]] int compaction_last(struct compaction *c, uint64_t term,
                                  struct consensus_snapshot *ret_snapshot, struct error *e);
/* As consensus_snapshot_at(), for a committed INDEX. */
[[nodiscard]] int compaction_at(struct compaction *c, uint64_t index, uint64_t term,
                                struct consensus_snapshot *ret_snapshot, struct error *e);
/* As consensus_compaction_alone(). */
[[nodiscard]] int compaction_alone(struct compaction *c, uint64_t index, uint64_t term,
                                   struct consensus_snapshot *ret_snapshot, struct error *e);

#endif
