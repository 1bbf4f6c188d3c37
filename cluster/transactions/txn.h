/* txn: the leader's record of one transaction: its kind, its state, and what it holds. Only this folder uses
 * it. transactions.h defines the terms.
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
 * txn.c has the complete table of transitions. A transaction can end in any state. If it may hold a snapshot
 * then, it is DISCARDING until a thread has released the snapshot.
 *
 * Threads: loop only. The states say when a thread uses a field. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TXN_H
#define QUORATE_CLUSTER_TRANSACTIONS_TXN_H

#include "base/transitions.h"
#include "cluster/disk/drain.h"
#include "cluster/transactions/chain.h"
#include "cluster/transactions/early_lock.h"
#include "cluster/transactions/id_order.h"
#include "cluster/transactions/listing.h"
#include "cluster/transactions/transaction_part.h"
#include "cluster/transactions/txn_table.h"

/* The states, with what holds in each between two events (transactions_check_state()). In all but the first
 * and the last, the transaction is open: it counts in the totals, and has the turn if it is exclusive and not
 * stopped. */
enum txn_state {
    /* It has not begun, and has nothing. It is in the list of blocked transactions or, if it is exclusive, in
     * the queue of the turn. */
    TXN_WAITING,
    /* It has no request. If it has run a statement, it is in the drain if it is concurrent, and the leader is
     * confirmed if it did not begin as concurrent. */
    TXN_IDLE,
    /* It is in the list of blocked transactions: it waits for entries to be applied, the drain, a lock or
     * lower ids. Or it is in the queue of the turn: a concurrent one without locks and outside of the drain,
     * or a deferred one. */
    TXN_BLOCKED,
    /* A thread uses OPEN, END and the steps. A concurrent transaction is in the drain. It may be stopped. */
    TXN_RUNNING,
    /* It is in the list of blocked transactions until a majority confirms the leader, or until its
       predecessors (chain.h) have ended. It may be stopped. */
    TXN_CONFIRMING,
    /* It has left the drain. If it is concurrent, validation_queue.h has its COMMIT. The leader is confirmed
     * as in IDLE. If it is exclusive, a thread may read OPEN to encode the COMMIT, and it may have passed the
     * turn on afterwards. If it has released the turn, it has neither the turn nor a place in
     * validation_queue.h. */
    TXN_COMMITTING,
    /* It has ended, and has no request, turn, lock or place. A thread uses OPEN. */
    TXN_DISCARDING,
    TXN_STATES
};

/* The leader's state of one transaction. */
struct txn {
    struct list link, same_id, blocked;
    struct transactions *owner;
    enum txn_state state;          /* only set_state() changes it */
    struct transaction_part *part; /* the current request; NULL while IDLE or DISCARDING */

    uint8_t id[STREAM_ID_BYTES];
    uint64_t account, request; /* of its stream; REQUEST is the number of the current or the next request */
    uint64_t term, number;
    uint64_t since_ms;                 /* when it began to wait, then when it began */
    uint64_t renewed_ms, renewed_rows; /* when its time limit began, and the rows that it had changed then */
    uint64_t wait_began_ms;       /* when its request began to wait for the turn, a check or a majority */
    uint64_t active_ms;           /* when its last request arrived */
    enum txn_kind kind, began_as; /* they differ if it has become exclusive */
    bool delays_checkpoints;      /* true between drain_enter() and drain_leave() */
    bool is_confirmed, is_aborted;
    bool is_submitted;           /* true if its COMMIT is on its way into the log, as one command */
    bool only_calls;             /* true if the account of its last request may not write tables */
    bool has_released_lock;      /* COMMITTING: for the trial of its COMMIT, or because it is cancelled */
    bool is_cancelled;           /* COMMITTING: an operator has ended it before trials.h had its COMMIT */
    bool is_on_thread;           /* RUNNING: true unless the request needs no thread */
    bool waits_for_ids;          /* true if it is BLOCKED by lower ids */
    enum stream_failure failure; /* valid if STOPPED or IS_CANCELLED */
    struct leader_moment began;
    uint64_t read_index;        /* the commit index at BEGAN */
    uint64_t entry_index;       /* the log index of its COMMIT, once that is done */
    uint64_t run_ms;            /* when its last run on a thread began */
    uint64_t exempt_ms;         /* of the runs that have ended: see excused_ms() */
    uint64_t renewed_exempt_ms; /* excused_ms() at RENEWED_MS */
    uint64_t tried_ns;          /* the time of the trial of its COMMIT, if that was refused afterwards */
    unsigned trial_runs;        /* the number of such trials */
    uint64_t abandoned_ms;      /* when the client of its request left; 0 if it waits */

    struct open_transaction *open;
    struct write_lock_ticket ticket; /* patient while it is DEFERRED, and not expected to write */
    struct read_lock_owner locks;
    struct chain_link chain;
    struct id_order_wait order;
    struct listing listing;            /* its LARGE is owned here */
    struct stream_run_mark first_step; /* of its current request */
    struct early_lock *early;          /* NULL unless it began as deferred */
    struct env_work work;
    uint64_t time_ms, disk_bytes; /* the inputs of WORK; END is its output */
    enum open_transaction_end end;
    struct queued_commit validation;
    uint8_t commit_version; /* the input of encode_commit(); DECODED is its output */
    struct command decoded;
    struct trials_command commit;
};

extern const struct transitions txn_transitions[TXN_STATES];

static inline void txn_set_state(struct txn *t, enum txn_state state)
{
    transitions_check(&txn_transitions[t->state], state, &t->owner->broken);
    t->state = state;
}

static inline uint64_t txn_now_ms(const struct txn *t)
{
    return env_now_ms(t->owner->context->env);
}

static inline bool txn_is_open(const struct txn *t)
{
    return t->state != TXN_WAITING && t->state != TXN_DISCARDING;
}

static inline bool txn_has_had_lock(const struct txn *t)
{
    return write_lock_is_granted(&t->ticket) || write_lock_is_passed_on(&t->ticket);
}

/* Puts T into the list of blocked transactions, unless it is there. */
static inline void txn_block(struct txn *t)
{
    if (list_empty(&t->blocked)) {
        list_push(&t->owner->blocked, &t->blocked);
    }
}

static inline bool txn_delay_checkpoints(struct txn *t)
{
    t->delays_checkpoints =
        t->delays_checkpoints || drain_enter(t->owner->context->drain, write_lock_is_granted(&t->ticket));
    return t->delays_checkpoints;
}

static inline void txn_allow_checkpoints(struct txn *t)
{
    if (t->delays_checkpoints) {
        t->delays_checkpoints = false;
        drain_leave(t->owner->context->drain);
    }
}

/* True if this node is the leader, and is not stopping. */
bool txn_node_leads(const struct context *c);
/* True if this node still leads in the term in which T was created. */
bool txn_is_in_term(const struct txn *t);
/* True if T may not begin yet: the leader is handing over (cluster/context/handover.h), or it is new and lets
 * other clients begin first (reruns.h). */
bool txn_is_held_back(struct txn *t);
/* True if T's statement has run so long that a transaction that may only read should not wait for it. */
bool txn_runs_long(const struct txn *t);
/* True if the client of T's request has disconnected, and has not retried the request in time. */
bool txn_is_abandoned(const struct txn *t);
/* The time for which the statements of a migration have run. It counts toward neither the default limit of
 * the write lock nor the default timeout of the transaction. */
uint64_t txn_exempt_ms(const struct txn *t);
/* Sets RET_WHY to Q_BUSY for a request that has waited MS for the write lock in vain. */
void txn_explain_lock_wait(const struct context *c, uint64_t ms, struct error *ret_why);

#endif
