/* transactions: the open transactions of the leader: their beginning, their time, and their COMMIT.
 *
 *     BEGIN ── WAITING ── IDLE ──> BLOCKED <──> RUNNING, on a thread ──> CONFIRMING ──> IDLE, or the end
 *                           `── the server ends it: FAILED                   `── COMMITTING ── the end
 *
 *                  its BEGIN waits for    a request waits for               a majority confirms the leader
 *     exclusive    the turn (turn.h)                                        before its first answer
 *     reading                                                               before its first answer
 *     concurrent   a free place           locks (read_locks.h), drain.h     before it ends without an entry
 *
 * Each BEGIN also waits for a handover (handover.h), and at a new leader for reruns (reruns.h).
 * The first statement of each waits until all is applied that was committed at its BEGIN.
 *
 * A transaction lives in one term of one leader, and its COMMIT goes into that leader's log or none. So a
 * leader that does not have it, and finds no answer of its COMMIT (attempt.h), knows that it is rolled back.
 *
 * Threads: loop only. Statements run on ENV_TRANSACTION; those of a reading transaction, and of a concurrent
 * one that takes long, on ENV_READER. */
#ifndef QUORATE_CLUSTER_STREAMS_TRANSACTIONS_H
#define QUORATE_CLUSTER_STREAMS_TRANSACTIONS_H

#include "base/metrics.h"
#include "cluster/streams/attempt.h"
#include "cluster/streams/commits.h"
#include "cluster/streams/conflicts.h"
#include "cluster/streams/leader_check.h"
#include "cluster/streams/read_locks.h"
#include "cluster/streams/reruns.h"

enum {
    TRANSACTIONS_READING_MAX = 32, /* that only read, at once */
    TRANSACTIONS_CONCURRENT_MAX = 256,
    TRANSACTIONS_FAILURES_KEPT = 256,
    TRANSACTIONS_COUNTERS = 7,
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct transactions {
    struct context *context;
    struct conflicts conflicts; /* to be read */

    /* Private. */
    struct list all, by_id[UINT8_MAX + 1]; /* by the first byte of the id of their stream */
    struct list blocked; /* those that wait for anything but the turn, a thread or the log */
    bool is_waking, wakes_again;
    uint64_t numbers; /* that were given out */
    unsigned reading, concurrent;
    uint64_t concurrent_ms; /* when one of those was open last */
    struct commits commits;
    struct leader_check leader_check;
    struct read_locks locks;
    struct reruns reruns;
    struct {
        uint64_t number;
        enum stream_failure failure;
    } failed[TRANSACTIONS_FAILURES_KEPT]; /* by their number */
    struct metric counters[TRANSACTIONS_COUNTERS];
};

void transactions_init(struct transactions *ts);
/* Those that wait get no callback. Idle, or the world has crashed. */
void transactions_close(struct transactions *ts);

/* The part of an attempt that belongs to one transaction. The caller fills the first part. */
struct transaction_part {
    struct attempt attempt;
    /* FAILED NULL: the steps have ended, or the transaction has; else the attempt has failed as a whole, and
     * the transaction is gone. It may come inside transactions_run(). */
    void (*done)(struct transaction_part *, const struct error *failed);

    /* To be read in DONE. */
    struct stream_run_mark start; /* before its first step */
    uint32_t key_step;            /* of its COMMIT's key */
    bool has_key;                 /* that key is taken, by this attempt or another */

    /* Private. */
    struct transactions *owner;
    struct led_transaction *transaction;
    uint64_t term; /* in which it came */
};

/* Runs the next steps of PART: its stream is OPEN, or the next step is a BEGIN or a SAVEPOINT. */
void transactions_run(struct transactions *ts, struct transaction_part *part);
/* Another attempt has the key of PART, with this RESULT, which becomes PART's. Errors: Q_CONFLICT. */
int transactions_take_answer(struct transaction_part *part, struct cursor result, struct error *e);
/* Whether this node has an open transaction of the stream. */
bool transactions_has(const struct transactions *ts, const uint8_t id[STREAM_ID_BYTES], uint64_t account);
/* The client of PART has left: if it waits for the turn, it ends now, with Q_TIMEOUT. */
void transactions_abandon(struct transaction_part *part);
/* The client of this stream has lost its way: its transaction is FAILED. */
void transactions_break(struct transactions *ts, const struct stream_request_body *order);

/* When more was applied, and after a drain: those that wait may go on. */
void transactions_wake(struct context *c);
/* About every 50 ms: ends those whose time or term is over. */
void transactions_poll(struct transactions *ts);
/* There is none, and nothing is on a thread. */
bool transactions_idle(const struct transactions *ts);
/* How long a transaction may be open. */
uint64_t transactions_timeout_ms(const struct context *c);

#endif
