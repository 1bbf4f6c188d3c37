/* large_commit: the COMMIT of an exclusive transaction that is too large for one entry. It goes in parts
 * (cluster/requests/large.h), while its transaction keeps the turn.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_LARGE_COMMIT_H
#define QUORATE_CLUSTER_STREAMS_LARGE_COMMIT_H

#include "cluster/requests/trials.h"

struct large_commit;

/* In place of trials_push() for COMMIT, whose DONE comes in the same way. TIMEOUT_MS: of each part. RET_LARGE
 * is the caller's to free(), in DONE or later. Errors: Q_NOMEM. */
int large_commit_send(struct context *context, struct trials_command *commit, uint64_t timeout_ms,
                      struct large_commit **ret_large, struct error *e);

#endif
