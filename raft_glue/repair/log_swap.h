/* log_swap: replaces a damaged log with a repaired one.
 *
 * The names in the node's directory:
 *     log            the log
 *     log.new        a log that is being built; it always counts as unfinished
 *     log.mended     complete and durable, and about to become `log`
 *     log.damaged    the log that was replaced
 * Three renames, each durable before the next: log.new to log.mended, log to log.damaged, log.mended to log.
 * So a start finds one of these states:
 *     `log` exists                     it is the log; log.new and log.mended are emptied
 *     no `log`, but `log.mended`       the swap was interrupted: the start does the last rename
 *     neither, but another name        refused: no crash leaves this state
 *     none of the names                a new node
 * Directories are emptied, not removed: a rename may replace an empty one.
 *
 * Threads: loop only; all calls block. */
#ifndef QUORATE_RAFT_GLUE_REPAIR_LOG_SWAP_H
#define QUORATE_RAFT_GLUE_REPAIR_LOG_SWAP_H

#include "base/env.h"

#define LOG_SWAP_NEW      "log.new"
#define LOG_SWAP_REPAIRED "log.mended"

/* Call it before a log in DIR is opened. Finishes an interrupted swap, or empties an unfinished log. Errors:
 * Q_CORRUPT there is no log, but the remains of one; Q_IO, Q_NOMEM. */
[[nodiscard]] int log_swap_recover(struct env *env, const char *dir, struct error *e);
/* Sets *RET_UNDER_WAY if a swap was interrupted, so that the log is in LOG_SWAP_REPAIRED. Changes nothing. */
[[nodiscard]] int log_swap_under_way(struct env *env, const char *dir, bool *ret_under_way, struct error *e);
/* Creates an empty directory for the new log. */
[[nodiscard]] int log_swap_prepare(struct env *env, const char *dir, struct error *e);
/* Renames the new log to `log`, and the old one to `log.damaged`. The new log must be closed, complete and
 * durable. */
[[nodiscard]] int log_swap_finish(struct env *env, const char *dir, struct error *e);
/* Empties `log`, durably. */
[[nodiscard]] int log_swap_clear(struct env *env, const char *dir, struct error *e);
/* Empties `log.damaged`. Call it when an undamaged log has been opened. */
[[nodiscard]] int log_swap_forget(struct env *env, const char *dir, struct error *e);

#endif
