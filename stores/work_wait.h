/* work_wait: decides the steps of a procedure call that may find no work, such as queue.take. The owner, HTTP
 * or the library, runs each step. The *companion* of the procedure NAME is the read NAME.ready, which returns
 * the time from which a call can find work.
 *
 *      .--------------- work ---------------.
 *      |                      |             v
 *     CONFIRM -- none --> DRY_RUN          CALL <-- work -- ASK <--> SLEEP
 *                             |             |                ^
 *                             '--- none ----+-- time left ---'
 *                                           '--> RESPOND
 *
 * A call begins with CALL, and so does its last attempt, at its deadline. But an empty CALL is a log entry.
 * So if an identical call on this node has last found nothing, both begin with CONFIRM instead. That is
 * linearizable: CONFIRM shows that the leader was current after the call began, and DRY_RUN then computes the
 * response on that leader or a later one, with its data and its clock. It applies only to procedures whose
 * empty calls have no effect that a client relies on, and not with an idempotency key, whose stored result
 * only a CALL finds.
 *
 * A call that would wait for a companion that is not built in first checks that it exists, with ASK. So a
 * call that cannot wait is refused before its procedure has written anything.
 *
 * Threads: loop only, unless a function says otherwise. */
#ifndef QUORATE_STORES_WORK_WAIT_H
#define QUORATE_STORES_WORK_WAIT_H

#include "stores/waiting.h"

/* How many identical calls are woken when one has found work; for struct waiting_request. */
enum { WORK_WAKES = 2 };

enum work_step {
    WORK_CALL,    /* call the procedure */
    WORK_CONFIRM, /* call the companion at READ_LINEARIZABLE */
    WORK_DRY_RUN, /* call the procedure as a dry run */
    WORK_ASK,     /* call the companion at READ_NONE, and find the tables that it reads */
    WORK_SLEEP,   /* wait for a change of those tables (waiting.h), or until DUE_US */
    WORK_RESPOND, /* respond with the result of the last step */
};

/* The owner zeroes it, and sets the first part. */
struct work_wait {
    struct waiting *all;
    uint64_t until_us; /* the call waits for work until then, in env_now_us() time; 0: not at all */
    /* A hash of the procedure and its arguments, if the call may do without a log entry; otherwise 0. */
    uint64_t idle_hash;
    bool has_companion; /* true if that is known, or if the owner deals with a missing one */

    enum work_step step;
    uint64_t due_us; /* for WORK_SLEEP, as in struct waiting_request */
    /* Private. */
    uint64_t ready_ms;     /* the companion's result, in Unix time; UINT64_MAX: none */
    bool checks_companion; /* true until the companion is known to exist */
    bool was_promised;     /* true if the companion has reported work for the running call */
};

/* True if the N bytes of NAME name a procedure whose empty calls need no log entry. Any thread. */
bool work_wait_can_idle(const char *name, size_t n);
/* True if the N bytes of NAME name a built-in procedure that has a companion. Any thread. */
bool work_wait_has_built_in_companion(const char *name, size_t n);
/* True if the step calls the companion. Any thread. */
static inline bool work_wait_asks(const struct work_wait *w)
{
    return w->step == WORK_CONFIRM || w->step == WORK_ASK;
}
/* Reads the N bytes of the companion's RESULT. Sets FAILED if its statement has failed. Any thread. */
void work_wait_read_ready(struct work_wait *w, const uint8_t *result, size_t n, struct error *failed);

/* True if the step has FAILED because there is no companion. */
bool work_wait_lacks_companion(const struct work_wait *w, const struct error *failed);

/* These choose the step: the first one, and the one after WORK_SLEEP. */
void work_wait_begin(struct work_wait *w);
void work_wait_wake(struct work_wait *w);
/* Replaces work_wait_begin() for an owner that makes each WORK_CALL elsewhere, and has made CALLS empty ones.
 * If CALLS is 0, it knows that an earlier, identical call was empty. */
void work_wait_resume(struct work_wait *w, unsigned calls);
/* Chooses the step after one that has got a result. FAILED is the error of its statement, from
 * statement_error(), or has the code Q_OK. HAS_ROWS is true if the procedure has returned a row, or only
 * writes. */
void work_wait_next(struct work_wait *w, const struct error *failed, bool has_rows);
/* True if such a result has no work. A conflict counts, because it may be temporary: for example, another
 * worker still has the lease on a task. Any thread. */
bool work_wait_is_empty(const struct error *failed, bool has_rows);

#endif
