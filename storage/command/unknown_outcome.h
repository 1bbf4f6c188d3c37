/* unknown_outcome: decides for the client of a stream (stream.h) whether a COMMIT, or another request that
 * may commit, has an unknown outcome after it has failed without an answer.
 *
 * While the outcome is unknown, the client keeps the stream as it is. The next COMMIT is then the same
 * request, which the cluster runs at most once, and its answer ends the unknown state. An error does not, and
 * the client does not report a ROLLBACK as successful. Otherwise:
 * 1. A COMMIT is applied, but its answer is lost.
 * 2. The client repeats it, finds no leader, and reports that nothing was done.
 * 3. The program runs the transaction again, so its writes are applied twice.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_COMMAND_UNKNOWN_OUTCOME_H
#define QUORATE_STORAGE_COMMAND_UNKNOWN_OUTCOME_H

#include "base/buf.h"
#include "base/error.h"

/* A client stops its retries this long after the first attempt with an unknown outcome. Later, the
 * idempotency key may have expired (storage/execute/idempotency.h), and a retry would write again. */
enum { UNKNOWN_OUTCOME_RETRY_MS = 50 * 60 * 1000 };

/* What the client knows of the attempt that has failed. */
enum commit_attempt {
    /* No earlier attempt can have committed, and the error is the node's own: only Q_UNKNOWN leaves the
     * outcome unknown. */
    COMMIT_ATTEMPT_FIRST,
    /* The program has repeated a request with an unknown outcome at its embedded node. Every error becomes
     * Q_UNKNOWN, except Q_CLOSED: the program must stop repeating at a node that is closed. */
    COMMIT_ATTEMPT_REPEATED,
    /* The error proves nothing, because a proxy may have sent it, or an automatic retry has hidden an attempt
     * that may have committed. Every error becomes Q_UNKNOWN. */
    COMMIT_ATTEMPT_UNCERTAIN,
};

/* True if the outcome is unknown after ATTEMPT has failed with E. E then has the code to report, and unless
 * its code was Q_UNKNOWN, PREFIX (NULL: none) stands before its text. False: nothing was committed, and E is
 * unchanged. */
bool unknown_outcome_after(enum commit_attempt attempt, const char *prefix, struct error *e);

/* Call it with the OUTCOMES (outcome.h) of a retry, if an earlier attempt had an unknown outcome. A full disk
 * cannot record that it has refused a write, so that attempt may still arrive and do it. Errors: Q_UNKNOWN if
 * the outcomes have such a refusal. */
[[nodiscard]] int unknown_outcome_check_retry(struct cursor outcomes, struct error *e);

#endif
