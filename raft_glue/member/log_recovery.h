/* log_recovery: replaces a member's damaged log with a repaired one, before its driver starts.
 *
 *     damaged --log_recovery_begin()--> repairing --log_repair_done()--> log_recovery_adopt() --> whole
 *                       ^                   |
 *                       +-------------------+  log_recovery_skip(), or a snapshot (snapshot_install.h):
 *                                              the log begins after lost entries that no member has
 *
 * log_repair.h does the repair itself. This module decides which part of the log needs it, and keeps meta
 * consistent with the log.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_LOG_RECOVERY_H
#define QUORATE_RAFT_GLUE_MEMBER_LOG_RECOVERY_H

#include "raft_glue/member/member_files.h"
#include "raft_glue/repair/log_repair.h"

/* The owner allocates it, sets the first group of fields, and zeroes the rest. */
struct log_recovery {
    struct member_files *files;
    void (*changed)(void *ctx); /* as in log_repair_new() */

    struct log_repair *repair; /* the owner may use it; NULL: no repair is in progress */
};

/* As consensus_recover(). */
[[nodiscard]] int log_recovery_begin(struct log_recovery *r, struct error *e);
/* As consensus_skip(). */
[[nodiscard]] int log_recovery_skip(struct log_recovery *r, const struct consensus_snapshot *snapshot,
                                    struct error *e);
/* As consensus_finish_repair(). */
[[nodiscard]] int log_recovery_adopt(struct log_recovery *r, struct log_report *ret_report,
                                     uint64_t *ret_given, struct error *e);
/* Stops the repair, if there is one. */
void log_recovery_end(struct log_recovery *r);
/* The lowest index of a snapshot after which the log is intact, and can be shown to continue it. 0: nothing
 * is lost. */
uint64_t log_recovery_losses(const struct log_recovery *r);

#endif
