/* speculative_run: the leader's run of an entry that is not in the log yet. It takes the steps of the
 * executor within limits (write_watch.h), and notes what fails. Other nodes copy that from the entry
 * (refusals.h).
 *
 * Threads: that of the executor. */
#ifndef QUORATE_STORAGE_ENGINE_SPECULATIVE_RUN_H
#define QUORATE_STORAGE_ENGINE_SPECULATIVE_RUN_H

#include "storage/engine/executor.h"

/* Runs ENTRY on X, which is on a speculative_vfs. If the entry passes, commits it there and appends its
 * results. Ends with SPECULATIVE_PASSED, SPECULATIVE_REFUSED or SPECULATIVE_NOT_ALONE. X may be spoiled
 * afterwards. Errors: failures of this node. */
[[nodiscard]] int speculative_run_and_commit(struct executor *x, const struct store_entry *entry,
                                             const struct speculative_limits *limits, struct buf *results,
                                             struct speculative_outcome *ret_outcome, struct error *e);
/* The same on the database itself, if there is no speculative state. The entry is always rolled back. */
[[nodiscard]] int speculative_run_and_roll_back(struct executor *x, const struct store_entry *entry,
                                                const struct speculative_limits *limits,
                                                struct speculative_outcome *ret_outcome, struct error *e);

#endif
