/* log_filler: has each member wipe the files of its log (POST /v1/wipe). A node needs further entries for
 * that, and then a compaction. The entries are writes that change nothing. */
#ifndef QUORATE_CLI_DATA_LOG_FILLER_H
#define QUORATE_CLI_DATA_LOG_FILLER_H

#include "cli/net/cluster_view.h"

/* Wipes the entries up to INDEX on the nodes of VIEW, which have all answered. Errors: those of requests,
 * with the node; Q_TIMEOUT a node has not finished within PATIENCE_MS. */
int log_filler_run(struct client *client, const struct cluster_view *view, uint64_t index,
                   uint64_t patience_ms, struct error *e);

#endif
