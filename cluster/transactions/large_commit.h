/* large_commit: sends a COMMIT that is too large for one log entry in *fragments*, which
 * cluster/requests/large.h calls parts. They are unrelated to the parts of a request (transaction_part.h).
 * The *last step* is the command that executes all fragments together. The transaction must be exclusive,
 * and keeps the write lock meanwhile.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_LARGE_COMMIT_H
#define QUORATE_CLUSTER_TRANSACTIONS_LARGE_COMMIT_H

#include "cluster/requests/trials.h"

struct large_commit;

/* Replaces trials_push() for COMMIT, whose DONE is called in the same way. TIMEOUT_MS applies to each
 * fragment. The caller must free() RET_LARGE, in DONE or later. Errors: Q_NOMEM. */
[[nodiscard]] int large_commit_send(struct context *context, struct trials_command *commit,
                                    uint64_t timeout_ms, struct large_commit **ret_large, struct error *e);
/* Returns the last step while it is on its way into the log, and otherwise NULL. */
struct trials_command *large_commit_last_step(struct large_commit *l);
/* Makes the COMMIT fail once its fragments are sent. Returns false if its last step has begun. */
bool large_commit_cancel(struct large_commit *l);

#endif
