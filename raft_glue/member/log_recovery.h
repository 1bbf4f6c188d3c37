/* log_recovery: replaces a member's damaged log with a repaired one, before its driver starts.
 *
 *     damaged --log_recovery_begin()--> repairing --log_recovery_is_done()--> log_recovery_adopt() --> whole
 *                       ^                   |
 *                       +-------------------+  log_recovery_skip(), or a snapshot (snapshot_install.h):
 *                                              the log begins after lost entries that no member has
 *
 * While log_damaged(), the member is *recovering*. It sends its entries to other members, but neither votes
 * nor campaigns, because it may have lost entries that it acknowledged. The user fetches the entries that
 * log_recovery_wanted() names, and calls consensus_start() when the log is whole.
 *
 * log_repair.h does the repair itself. This module decides which part of the log needs it, and keeps meta
 * consistent with the log.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_LOG_RECOVERY_H
#define QUORATE_RAFT_GLUE_MEMBER_LOG_RECOVERY_H

#include "raft_glue/member/member_files.h"
#include "raft_glue/repair/log_repair.h"

/* The owner allocates and fills it. */
struct log_recovery {
    struct member_files *files;
    void (*changed)(void *ctx); /* as in log_repair_new() */
};

/* Blocking: begins a new log beside the damaged one. Errors: as log_repair_new(). */
[[nodiscard]] int log_recovery_begin(struct log_recovery *r, struct error *e);
/* As log_repair_want(), log_repair_add() and log_repair_done(). The first and the last need no repair. */
const struct log_want *log_recovery_wanted(const struct log_recovery *r);
[[nodiscard]] int log_recovery_add(struct log_recovery *r, enum log_proof proof, uint64_t before_term,
                                   const struct log_entry *entries, uint32_t n, uint32_t *ret_taken,
                                   struct error *e);
bool log_recovery_is_done(const struct log_recovery *r);
/* Restarts the log after SNAPSHOT, which is another member's compaction_last(). Use it if all other members
 * have compacted the missing entries, but this database has durably applied them, at least up to SNAPSHOT.
 * Call log_recovery_begin() again afterwards. Blocking. Errors (nothing done): Q_INVALID SNAPSHOT is after
 * the end of the log, or not after the last compaction; Q_CORRUPT, Q_TOO_BIG (the configuration); and Q_IO,
 * Q_NO_SPACE. */
[[nodiscard]] int log_recovery_skip(struct log_recovery *r, const struct consensus_snapshot *snapshot,
                                    struct error *e);
/* Blocking: replaces the damaged log with the repaired one, and opens it; it may be damaged too. Requires
 * log_recovery_is_done(). RET_GIVEN is the number of entries that came from other members. */
[[nodiscard]] int log_recovery_adopt(struct log_recovery *r, struct log_report *ret_report,
                                     uint64_t *ret_given, struct error *e);
/* Stops the repair, if there is one. */
void log_recovery_end(struct log_recovery *r);
/* The lowest index of a snapshot after which the log is intact, and can be shown to continue it. 0: nothing
 * is lost. */
uint64_t log_recovery_losses(const struct log_recovery *r);

#endif
