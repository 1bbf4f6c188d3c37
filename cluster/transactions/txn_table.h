/* txn_table: the state that all open transactions of a leader share: their lists, their counts, and the
 * modules that they use together. transactions.h initializes and polls it.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_TABLE_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_TABLE_H

#include "base/metrics.h"
#include "cluster/transactions/conflict_stats.h"
#include "cluster/transactions/predictor.h"
#include "cluster/transactions/read_locks.h"
#include "cluster/transactions/reruns.h"
#include "cluster/transactions/validation_queue.h"
#include "raft_glue/applier.h"

enum {
    TRANSACTIONS_READ_ONLY_MAX = 32,   /* read-only transactions that may be open at once */
    TRANSACTIONS_CONCURRENT_MAX = 256, /* concurrent and deferred ones together */
    TRANSACTIONS_FAILURES_KEPT = 256,
};

/* The first four are the ways in which a transaction can end. */
enum txn_counter {
    C_COMMITTED,
    C_ROLLED_BACK,
    C_FAILED,
    C_CONFLICT,
    G_OPEN,
    C_REVALIDATED,
    C_UPGRADED,
    C_EARLY_LOCKS,
    TXN_COUNTERS
};

struct txn;

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct transactions {
    struct context *context;
    struct conflict_stats conflicts; /* read-only */

    /* Private to this folder. */
    struct list all, by_id[UINT8_MAX + 1]; /* BY_ID: by the first byte of the stream id */
    struct list blocked; /* transactions that wait for anything but the write lock, a thread or the log */
    bool is_waking;      /* true only inside transactions_wake() */
    bool wakes_again;    /* true if a transaction has released something that a blocked one may wait for */
    uint64_t numbers;    /* counts the transactions, for txn_number() */
    unsigned open[TXN_KINDS]; /* open transactions, by the kind as which they began */
    unsigned count;           /* the length of ALL */
    unsigned exclusive_runs;  /* exclusive transactions that are on a thread */
    bool uses_side_thread;    /* true while a transaction runs on ENV_SIDE_TRIAL */
    const char *broken;       /* the first forbidden transition (base/transitions.h) */
    uint64_t concurrent_ms;   /* when a concurrent transaction was last open */
    /* transactions_wake() and txn_run_resume(), for the modules that those two depend on. */
    void (*wake)(struct context *);
    void (*resume)(struct txn *);
    struct validation_queue validation_queue;
    struct predictor predictor;
    struct read_locks locks;
    struct reruns reruns;
    struct {
        uint64_t number;
        enum stream_failure failure;
    } failed[TRANSACTIONS_FAILURES_KEPT]; /* recent failures, by transaction number */
    struct metric counters[TXN_COUNTERS];
};

/* Resumes the blocked transactions if something was released for which they may wait. */
static inline void txn_wake_if_released(struct transactions *ts)
{
    if (ts->wakes_again) {
        ts->wake(ts->context);
    }
}

static inline uint64_t txn_applied_index(const struct transactions *ts)
{
    return applier_position(ts->context->applier)->index;
}

/* How long a transaction may be open: the option transaction-timeout. */
uint64_t txn_timeout_ms(const struct context *c);

#endif
