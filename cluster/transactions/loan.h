/* loan: lets a thread of the program that embeds the leader run the statements of its own open transaction.
 *
 *     borrower   the thread that has the loan, and calls loan_run()
 *     ordinary   a query, an INSERT, UPDATE or DELETE, or a statement about a savepoint
 *     handover   a run that needs the loop: it has ended the transaction, has not completed its steps, or was
 *                overtaken by loan_close(). The borrower submits the same request as usual, and the loop
 *                continues that run instead of starting one.
 *
 *     OPEN <──> RUNNING ──> HANDED_OVER
 *      `───> CLOSED <──────────'
 *
 * A run uses open_transaction_run(), as on the node's threads, and wakes no other thread. The loop learns of
 * runs only when it polls the loan (txn_loan.h), so a loan is only for a transaction whose statements need no
 * decision of the loop.
 *
 * Threads: as each function says. The loop and the borrower each have a reference. */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_LOAN_H
#define QUORATE_CLUSTER_TRANSACTIONS_LOAN_H

#include "base/env.h"
#include "storage/transactions/open_transaction.h"

struct loan;

/* Drops a reference. Accepts NULL. Any thread, also after the node has stopped. */
void loan_release(struct loan *loan);

/* ---- the borrower ---- */

/* The pointers are borrowed during loan_run(). */
struct loan_request {
    struct stream *stream;
    struct cursor steps;
    uint64_t timeout_ms;
    bool is_patient;            /* as in requester.h: the timeout spares a transaction with the write lock */
    const volatile int *cancel; /* the run is interrupted soon after this is set; may be NULL */
};

enum loan_end {
    LOAN_ANSWERED,    /* each step has an outcome, and the stream is ready for its next request */
    LOAN_DECLINED,    /* submit the request to the loop, unchanged */
    LOAN_INTERRUPTED, /* it has timed out or was cancelled, and the transaction has failed */
};

/* Runs REQUEST on this thread, which needs EXPANSION_STACK_BYTES of stack and the state of a node's thread.
 * With LOAN_ANSWERED, the caller closes RET_OUTCOMES, which has a spare byte, and *RET_INDEX is the log index
 * that they reflect. Otherwise only loan_release() may follow. Blocking. */
enum loan_end loan_run(struct loan *loan, const struct loan_request *request, struct buf *ret_outcomes,
                       uint64_t *ret_index);

/* ---- the loop ---- */

struct loan_terms {
    struct env *env;
    struct open_transaction *open; /* kept until loan_close() has returned true */
    uint64_t request;              /* the number of the stream's next request */
    uint64_t index;                /* each response reflects at least this log index */
    size_t outcomes_max;           /* bytes */
    bool has_lock;                 /* true if the transaction holds the write lock */
};

/* What a run needs from the loop, and what changes with time. */
struct loan_inputs {
    uint64_t time_ms, disk_bytes; /* as for open_transaction_run() */
};

struct loan_progress {
    bool runs;
    bool is_interrupted;    /* true if a run has ended with LOAN_INTERRUPTED */
    uint64_t request;       /* the number of the current or the next request */
    uint64_t run_ms;        /* when the last run began; 0 before the first */
    uint64_t migrated_ms;   /* how long the transaction has run as a migration since the last poll */
    uint64_t rows_affected; /* as in struct open_transaction_status, after the last run */
};

/* Returns a loan with two references, or NULL if out of memory. */
struct loan *loan_new(const struct loan_terms *terms, struct loan_inputs inputs);
/* Renews the INPUTS. If the result IS_INTERRUPTED, the caller must abort the transaction. */
struct loan_progress loan_poll(struct loan *loan, struct loan_inputs inputs);
/* Lets no further run begin. Returns false while one still uses the transaction. */
bool loan_close(struct loan *loan);
/* As loan_close(), but interrupts the current run, and waits for its end. */
void loan_close_and_wait(struct loan *loan);
/* Returns the steps of the current run, or NULL. The run cannot end until loan_unlock(). */
const struct cursor *loan_lock(struct loan *loan);
void loan_unlock(struct loan *loan);

enum loan_handover { HANDOVER_NONE, HANDOVER_TAKEN, HANDOVER_OTHER_STEPS };
/* Call after loan_close() has returned true. If a run of the same steps was handed over, RUN, which has not
 * begun, continues where it has stopped, and *RET_END says why it has. */
enum loan_handover loan_take_over(struct loan *loan, struct stream_run *run,
                                  enum open_transaction_end *ret_end);

#endif
