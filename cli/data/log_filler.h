/* log_filler: overwrites the log files of all members, by writes that change nothing.
 *
 * A node recycles the files of its log in the order in which they were compacted, and each keeps its old
 * bytes until new entries take their place (raft_glue/log/segment_pool.h). So for each node:
 *   1. Write until it begins a new segment: all old entries are in earlier ones.
 *   2. Let it compact the log up to there.
 *   3. Write until it has begun more segments than can wait for their turn.
 *
 * An entry that does not fit leaves the end of a segment as it was. Therefore the writes shrink to one block
 * as the first node nears the end of its segment. If a larger one has not fitted all the same, that node
 * goes back to step 2. A large write of another client that does not fit is not noticed. */
#ifndef QUORATE_CLI_DATA_LOG_FILLER_H
#define QUORATE_CLI_DATA_LOG_FILLER_H

#include "cli/net/cluster_view.h"

/* Overwrites the entries up to INDEX on the nodes of VIEW, which have all answered. Errors: those of
 * requests, with the node; Q_TIMEOUT a node has made no progress for PATIENCE_MS. */
int log_filler_run(struct client *client, const struct cluster_view *view, uint64_t index,
                   uint64_t patience_ms, struct error *e);

#endif
