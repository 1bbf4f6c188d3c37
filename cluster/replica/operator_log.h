/* operator_log: explains three things to the operator, in the log and in metrics: why a new node takes no
 * part in the cluster yet, why the role or the leader has changed, and that a clock or the loop is late.
 *
 * It only observes: no decision of the replica depends on its state. The owner provides the three structs,
 * which start zeroed.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_OPERATOR_LOG_H
#define QUORATE_CLUSTER_REPLICA_OPERATOR_LOG_H

#include "base/metrics.h"
#include "cluster/context/context.h"

struct store_position;

/* ---- bootstrap ---- */

enum bootstrap_reason {
    BOOTSTRAP_WAITING,
    BOOTSTRAP_FOREIGN,
    BOOTSTRAP_SUPERSEDED,
    BOOTSTRAP_ID_IN_USE,
    BOOTSTRAP_COPY
};

struct bootstrap_log {
    uint64_t next_ms;             /* when the next line is due; 0: the node has not waited yet */
    enum bootstrap_reason logged; /* the reason in the last line */
};

/* Implements waits_to_begin of struct context, which is CTX. */
bool operator_log_waits_to_begin(void *ctx, struct error *ret_why);
/* Implements replica_is_excluded(). */
bool operator_log_explain_exclusion(const struct context *c, struct error *ret_why);
/* Logs why this node waits: after a second, then once a minute, and when the reason changes. Call it at each
 * tick. */
void operator_log_bootstrap(struct bootstrap_log *l, struct context *c);

/* ---- role ---- */

struct role_log {
    enum consensus_role role; /* role, term and leader at the last call of operator_log_role() */
    uint64_t term, leader;
    uint64_t term_changes, leader_changes; /* since the start */
};

/* Returns "follower", "candidate" or "leader". */
const char *operator_log_role_name(enum consensus_role role);
/* Logs a new role or leader, and counts the changes of term and leader. */
void operator_log_role(struct role_log *l, const struct context *c);

/* ---- clocks ---- */

struct clock_log {
    struct metric behind, delay; /* the owner registers them */

    /* Private. */
    uint64_t entry_ms; /* time of the last applied entry; 0: none was applied yet */
    bool was_behind;   /* true if this node's clock was behind at that entry */
    struct histogram delays;
    uint64_t due_us; /* when the next tick is due; 0: there was no tick yet */
};

void operator_log_clock_init(struct clock_log *l);
/* Compares the time of the applied entry AT, which is the leader's, with this node's clock and with the time
 * of the previous entry. Logs a difference of two seconds or more. */
void operator_log_clock_applied(struct clock_log *l, const struct context *c,
                                const struct store_position *at);
/* Records how late this tick is. Returns the env_now_us() at which the next tick is due. */
uint64_t operator_log_clock_tick(struct clock_log *l, const struct context *c, uint64_t interval_ms);

#endif
