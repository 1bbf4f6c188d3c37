/* transaction_part: the steps of a stream's request that belong to one transaction, and their response.
 *
 * A request is a list of steps (storage/command/steps.h), and may span several transactions. The stream
 * passes it to transactions_run() one *part* at a time. The log entry of a COMMIT stores the response of its
 * part under an idempotency key (cluster/attempts/attempt.h), so a retry gets the same response from any
 * leader.
 *
 * Threads: loop only, except for transaction_part_put_response(). */
#ifndef QUORATE_CLUSTER_TRANSACTIONS_TRANSACTION_PART_H
#define QUORATE_CLUSTER_TRANSACTIONS_TRANSACTION_PART_H

#include "cluster/attempts/attempt.h"

/* The caller sets the first group of fields. */
struct transaction_part {
    struct attempt attempt;
    /* Called once, possibly inside transactions_run(). If FAILED is NULL, the steps or the transaction have
     * ended, and each step that ran has an outcome. Otherwise the attempt has failed as a whole. */
    void (*done)(struct transaction_part *, const struct error *failed);

    /* Read-only, valid in DONE. */
    struct stream_run_mark start; /* the state of the run before the part's first step */
    uint32_t key_step;            /* the step number in the idempotency key of the COMMIT */
    bool has_key;                 /* true if this attempt or another has taken that key */

    /* Private. */
    struct transactions *owner;
    struct txn *transaction;
    uint64_t term; /* the term in which the part arrived */
};

/* The kind of the next step of PART; STEP_NOTHING if no step is left. */
enum step_kind transaction_part_next_step(const struct transaction_part *part);
/* Encodes what a retry needs: the stream's settings, and the outcomes of the steps before the COMMIT. Encodes
 * nothing if they are too long to be stored with the key. May run on a thread. */
void transaction_part_put_response(const struct transaction_part *part, struct buf *response);
/* Gives PART the response in RESULT, which another attempt has stored under the key of PART. Errors:
 * Q_CONFLICT that response was not stored, or does not match the steps of PART. */
[[nodiscard]] int transaction_part_take_response(struct transaction_part *part, struct cursor result,
                                                 struct error *e);
/* Calls DONE of PART, and then resumes the transactions that waited for something that is now released. */
void transaction_part_finish(struct transaction_part *part, const struct error *failed);

#endif
