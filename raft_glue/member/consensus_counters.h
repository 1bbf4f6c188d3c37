/* consensus_counters: the metrics of one member. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_COUNTERS_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_COUNTERS_H

#include "base/metrics.h"
#include "raft_glue/core/driver.h"

enum consensus_counter {
    C_ELECTIONS,
    C_TERM_CHANGES,
    C_LEADER_CHANGES,
    C_MESSAGES_SENT,
    C_MESSAGES_RECEIVED,
    C_MESSAGES_REFUSED,
    C_READ_ROUNDS,
    C_READS,
    C_LEASE_READS,
    G_TERM,
    G_IS_LEADER,
    G_COMMIT,
    G_LAST,
    G_LOG_BYTES,
    G_LOG_WRITES,
    G_COLD_READS,
    CONSENSUS_COUNTERS
};

void consensus_counters_init(struct metric ret_counters[CONSENSUS_COUNTERS]);
/* Updates the metrics whose values DRIVER and LOG keep. */
void consensus_counters_update(struct metric counters[CONSENSUS_COUNTERS], const struct driver *driver,
                               const struct log *log, bool leads);

#endif
