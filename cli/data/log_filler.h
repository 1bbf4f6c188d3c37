/* log_filler: makes each member wipe its old Raft log files (POST /v1/wipe). A node can do that only after
 * its log has grown into new files and has been compacted, so this module fills the log with writes that
 * change nothing. */
#ifndef QUORATE_CLI_DATA_LOG_FILLER_H
#define QUORATE_CLI_DATA_LOG_FILLER_H

#include "clients/c/cluster_view.h"

/* Wipes the Raft log entries up to INDEX on the nodes of VIEW, which must all have reported their status.
 * Errors: those of the requests, with the node's id; Q_TIMEOUT if a node does not finish within
 * PATIENCE_MS. */
[[nodiscard]] int log_filler_run(struct client *client, const struct cluster_view *view, uint64_t index,
                                 uint64_t patience_ms, struct error *e);

#endif
