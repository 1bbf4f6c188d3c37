/* transactions: the leader's open transactions: their BEGIN, their time limits, and their COMMIT.
 *
 *                           IDLE <────────────.
 *                           ^  |              |
 *                           |  v              |
 *     BEGIN ──> WAITING ──> RUNNING ────> CONFIRMING
 *                           ^  |  `───────.   |
 *                           |  v          v   v
 *                           BLOCKED <───> COMMITTING
 *
 *     IDLE, RUNNING, CONFIRMING, BLOCKED, COMMITTING ──> DISCARDING
 *
 * COMMITTING returns to BLOCKED if the check of a concurrent COMMIT takes too long: the transaction then
 * waits for the turn. A transaction can end in each state. If it may have a snapshot then, it is DISCARDING
 * until a thread has released that. transactions.c lists the invariants of each state.
 *
 *                  its BEGIN waits for    a request waits for               a majority confirms the leader
 *     exclusive    the turn (write_lock.h)                                        before its first answer
 *     reading                                                               before its first answer
 *     concurrent   a free place           locks (read_locks.h), drain.h     before it ends without an entry
 *     deferred     a free place           locks, the turn, drain.h          before its first answer
 *
 * A deferred transaction becomes exclusive at its first write. It may have the turn before (early_lock.h).
 * A concurrent one may let others commit first (id_order.h).
 *
 * Each BEGIN also waits for a handover (handover.h), and at a new leader for reruns (reruns.h).
 * The first statement waits until all entries are applied that were committed at the BEGIN.
 *
 * A transaction exists in one term of one leader, and its COMMIT goes into that leader's log or into none. So
 * a leader that has neither the transaction nor an answer of its COMMIT (attempt.h) knows that the
 * transaction was rolled back.
 *
 * The time limits of a migration (storage/transactions/open_transaction.h) rest while its statements run,
 * unless the operator has set them. It is listed as a long write (listing.h).
 *
 * Threads: loop only. Statements run on ENV_TRANSACTION. Those of a reading or deferred transaction run on
 * ENV_READER, as do those of a concurrent one that takes long or would wait for an exclusive one.
 * A long read with an early turn borrows ENV_SIDE_TRIAL, so that no writer waits for a busy pool. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TRANSACTIONS_H
#define QUORATE_CLUSTER_TRANSACTIONS_TRANSACTIONS_H

#include "base/metrics.h"
#include "cluster/attempts/attempt.h"
#include "cluster/transactions/conflict_stats.h"
#include "cluster/transactions/leader_check.h"
#include "cluster/transactions/predictor.h"
#include "cluster/transactions/read_locks.h"
#include "cluster/transactions/reruns.h"
#include "cluster/transactions/validation_queue.h"

enum {
    TRANSACTIONS_READ_ONLY_MAX = 32,   /* read-only transactions that are open at a time */
    TRANSACTIONS_CONCURRENT_MAX = 256, /* concurrent and deferred ones together */
    TRANSACTIONS_FAILURES_KEPT = 256,
    TRANSACTIONS_KINDS = 4,
    TRANSACTIONS_COUNTERS = 8,
};

struct txn;

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct transactions {
    struct context *context;
    struct conflict_stats conflicts; /* read-only */

    /* Private. */
    struct list all, by_id[UINT8_MAX + 1]; /* BY_ID: by the first byte of the stream id */
    struct list blocked; /* transactions that wait for anything but the turn, a thread or the log */
    bool is_waking;      /* true only inside transactions_wake() */
    bool wakes_again;    /* true if a transaction has released something that a blocked one may wait for */
    uint64_t numbers;    /* the last transaction number that was assigned */
    unsigned open[TRANSACTIONS_KINDS]; /* open transactions, by the kind as which they began */
    unsigned exclusive_runs;           /* exclusive transactions that are on a thread */
    bool uses_side_thread;             /* true while a transaction runs on ENV_SIDE_TRIAL */
    const char *broken;                /* see transitions.h */
    uint64_t concurrent_ms;            /* when a concurrent transaction was last open */
    void (*wake)(struct context *);
    void (*resume)(struct txn *);
    struct validation_queue validation_queue;
    struct predictor predictor;
    struct leader_check leader_check;
    struct read_locks locks;
    struct reruns reruns;
    struct {
        uint64_t number;
        enum stream_failure failure;
    } failed[TRANSACTIONS_FAILURES_KEPT]; /* recent failures, by transaction number */
    struct metric counters[TRANSACTIONS_COUNTERS];
};

void transactions_init(struct transactions *ts);
/* Waiting requests get no callback. TS must be idle, unless the simulator has crashed the node. */
void transactions_close(struct transactions *ts);

/* The part of an attempt that belongs to one transaction. The caller fills the first part. */
struct transaction_part {
    struct attempt attempt;
    /* If FAILED is NULL, the steps or the transaction have ended. Otherwise the attempt has failed as a
     * whole, and the transaction is gone. May be called inside transactions_run(). */
    void (*done)(struct transaction_part *, const struct error *failed);

    /* Read-only, valid in DONE. */
    struct stream_run_mark start; /* the state of the run before the part's first step */
    uint32_t key_step;            /* the step of the COMMIT's key */
    bool has_key;                 /* true if this attempt or another has taken that key */

    /* Private. */
    struct transactions *owner;
    struct txn *transaction;
    uint64_t term; /* the term in which the part arrived */
};

/* Runs the next steps of PART: its stream is OPEN, or the next step is a BEGIN or a SAVEPOINT. */
void transactions_run(struct transactions *ts, struct transaction_part *part);
/* Another attempt has taken the key of PART, with this RESULT. PART adopts the result. Errors: Q_CONFLICT. */
int transaction_part_take_response(struct transaction_part *part, struct cursor result, struct error *e);
/* True if this node has an open transaction of the stream. */
bool transactions_has(const struct transactions *ts, const uint8_t id[STREAM_ID_BYTES], uint64_t account);
/* Call when PART's client has left. If PART is waiting to begin, it ends now, with Q_TIMEOUT. A statement of
 * a migration is stopped after some seconds, unless transactions_resume() reports that the client is back. */
void transactions_abandon(struct transaction_part *part);
void transactions_resume(struct transaction_part *part);
/* Fails the transaction of BODY's stream, because its client no longer knows the transaction's state. */
void transactions_fail_stream(struct transactions *ts, const struct stream_request_body *body);

/* Call after entries were applied, and after a drain: resumes the blocked transactions that can continue. */
void transactions_wake(struct context *c);
/* Call about every 50 ms: ends the transactions whose time or term is over. */
void transactions_poll(struct transactions *ts);
/* True if there is no transaction, and no work on a thread. */
bool transactions_idle(const struct transactions *ts);
/* As replica_check_state(). It includes the COMMITs, the drain, and the exclusive tickets of the turn. */
const char *transactions_check_state(const struct transactions *ts);
/* How long a transaction may be open. */
uint64_t txn_timeout_ms(const struct context *c);

#endif
