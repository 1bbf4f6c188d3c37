/* log_recovery: brings a member from a damaged log to a whole one, before its driver starts.
 *
 *     damaged --log_recovery_begin()--> repairing --log_repair_done()--> log_recovery_adopt() --> whole
 *                       ^                   |
 *                       +-------------------+  log_recovery_skip(), or a snapshot (snapshot_install.h):
 *                                              the log begins behind lost entries that no member has
 *
 * The repair itself is log_repair.h. This module decides which part of the log is worth it, and keeps meta in
 * step.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_LOG_RECOVERY_H
#define QUORATE_RAFT_GLUE_MEMBER_LOG_RECOVERY_H

#include "raft_glue/member/member_files.h"
#include "raft_glue/repair/log_repair.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct log_recovery {
    struct member_files *files;
    void (*changed)(void *ctx); /* as in log_repair_new() */

    struct log_repair *repair; /* to be used; NULL: none is under way */
};

/* As consensus_recover(). */
int log_recovery_begin(struct log_recovery *r, struct error *e);
/* As consensus_skip(). */
int log_recovery_skip(struct log_recovery *r, const struct consensus_snapshot *snapshot, struct error *e);
/* As consensus_adopt(). */
int log_recovery_adopt(struct log_recovery *r, struct log_report *ret_report, uint64_t *ret_given,
                       struct error *e);
/* Stops the repair, if there is one. */
void log_recovery_end(struct log_recovery *r);
/* The lowest index of a snapshot behind which the log is whole, and can be shown to follow it. 0: nothing is
 * lost. */
uint64_t log_recovery_losses(const struct log_recovery *r);

#endif
