#include "raft_glue/member/consensus_counters.h"

#include <string.h>

static const struct metric counter_table[CONSENSUS_COUNTERS] = {
    [C_ELECTIONS] = {METRIC_COUNTER, "quorate_raft_elections_won_total", NULL,
                     "Elections that this node won."},
    [C_TERM_CHANGES] = {METRIC_COUNTER, "quorate_raft_term_changes_total", NULL,
                        "Terms entered since the start."},
    [C_LEADER_CHANGES] = {METRIC_COUNTER, "quorate_raft_leader_changes_total", NULL,
                          "Changes of the known leader."},
    [C_MESSAGES_SENT] = {METRIC_COUNTER, "quorate_raft_messages_sent_total", NULL, "Raft messages sent."},
    [C_MESSAGES_RECEIVED] = {METRIC_COUNTER, "quorate_raft_messages_received_total", NULL,
                             "Raft messages received."},
    [C_MESSAGES_REFUSED] = {METRIC_COUNTER, "quorate_raft_messages_refused_total", NULL,
                            "Raft messages refused because they were malformed."},
    [C_READ_ROUNDS] = {METRIC_COUNTER, "quorate_read_index_rounds_total", NULL,
                       "Rounds in which the leader confirmed its leadership for linearizable reads."},
    [C_READS] = {METRIC_COUNTER, "quorate_read_index_reads_total", NULL,
                 "Linearizable reads that requested a read index."},
    [C_LEASE_READS] =
        {METRIC_COUNTER, "quorate_read_lease_reads_total", NULL,
         "Linearizable reads and transactions that the read lease served without contacting other members."},
    [G_TERM] = {METRIC_GAUGE, "quorate_raft_term", NULL, "Current term."},
    [G_IS_LEADER] = {METRIC_GAUGE, "quorate_raft_is_leader", NULL, "1 if this node leads."},
    [G_COMMIT] = {METRIC_GAUGE, "quorate_raft_commit_index", NULL, "Highest index known to be committed."},
    [G_LAST] = {METRIC_GAUGE, "quorate_raft_last_index", NULL, "Highest index in the log."},
    [G_LOG_BYTES] = {METRIC_COUNTER, "quorate_log_written_bytes_total", NULL,
                     "Bytes written to log segments."},
    [G_LOG_WRITES] = {METRIC_COUNTER, "quorate_log_writes_total", NULL, "Group writes to log segments."},
    [G_COLD_READS] = {METRIC_COUNTER, "quorate_log_cold_reads_total", NULL,
                      "Log entries read from the disk, not from memory."},
};

void consensus_counters_init(struct metric ret_counters[CONSENSUS_COUNTERS])
{
    memcpy(ret_counters, counter_table, sizeof counter_table);
}

void consensus_counters_update(struct metric counters[CONSENSUS_COUNTERS], const struct driver *driver,
                               const struct log *log, bool leads)
{
    struct log_stats stats;

    log_stats(log, &stats);
    metric_set(&counters[G_TERM], (int64_t)driver_term(driver));
    metric_set(&counters[G_IS_LEADER], leads);
    metric_set(&counters[G_COMMIT], (int64_t)driver_commit(driver));
    metric_set(&counters[G_LAST], (int64_t)log_last(log));
    metric_set(&counters[G_LOG_BYTES], (int64_t)stats.written_bytes);
    metric_set(&counters[G_LOG_WRITES], (int64_t)stats.writes);
    metric_set(&counters[G_COLD_READS], (int64_t)stats.cold_reads);
}
