#include "cluster/transactions/validation_queue.h"

#include <assert.h>

#include "base/transitions.h"
#include "raft_glue/applier.h"
#include "storage/engine/store.h"

enum { SERIES_MAX = 64 };

static const struct transitions transitions[COMMIT_STATES] = {
    TRANSITIONS_FROM("validation_queue", COMMIT_OUT, COMMIT_WAITING),
    TRANSITIONS_FROM("validation_queue", COMMIT_WAITING, COMMIT_VALIDATING, COMMIT_OUT),
    TRANSITIONS_FROM("validation_queue", COMMIT_VALIDATING, COMMIT_PENDING, COMMIT_WAITING, COMMIT_OUT),
    TRANSITIONS_FROM("validation_queue", COMMIT_PENDING, COMMIT_WAITING, COMMIT_OUT),
};

static void poll_queue(struct validation_queue *q);

static void set_state(struct validation_queue *q, struct queued_commit *c, enum commit_state state)
{
    transitions_check(&transitions[c->state], state, &q->broken);
    c->state = state;
}

static struct queued_commit *commit_at(struct list *link)
{
    return CONTAINER_OF(link, struct queued_commit, link);
}

/* Refused COMMITs come first. Returns NULL if no COMMIT is waiting. */
static struct queued_commit *take_next(struct validation_queue *q)
{
    struct list *link = list_empty(&q->refused) ? list_pop(&q->waiting) : list_pop(&q->refused);

    if (link == NULL) {
        return NULL;
    }
    set_state(q, commit_at(link), COMMIT_VALIDATING);
    return commit_at(link);
}

static bool has_waiting(const struct validation_queue *q)
{
    return !list_empty(&q->waiting) || !list_empty(&q->refused);
}

static void queue_commit(struct validation_queue *q, struct queued_commit *c, struct list *queue)
{
    assert(c->state != COMMIT_WAITING);
    set_state(q, c, COMMIT_WAITING);
    list_push(queue, &c->link);
}

static void complete_validation(struct validation_queue *q, struct queued_commit *c,
                                enum validation_result result)
{
    set_state(q, c, result == VALIDATION_PASSED ? COMMIT_PENDING : COMMIT_OUT);
    q->pending += result == VALIDATION_PASSED;
    q->keeps_lock = q->keeps_lock || (result == VALIDATION_PASSED && c->was_refused);
    c->validated(c, result);
}

/* ---- a series ---- */

static void validate_on_thread(struct env_work *work)
{
    struct validation_queue *q = CONTAINER_OF(work, struct validation_queue, work);
    bool has_failed = !validator_enter(q->validator, q->resets_validator) && q->resets_validator;

    LIST_EACH (&q->validating, link) {
        struct queued_commit *c = commit_at(link);

        c->result = has_failed ? VALIDATION_FAILED : validator_run(q->validator, c->open, c->rights);
    }
    validator_leave(q->validator);
}

/* Single writes may follow the pending COMMITs into the log. An exclusive transaction waits until those
 * COMMITs have ended. */
static void release_lock(struct validation_queue *q)
{
    assert(q->has_lock);
    q->has_lock = q->validator_is_current = false;
    write_lock_yield_to_writes(q->context->write_lock, q->pending);
    if (q->pending > 0) {
        write_lock_share(q->context->write_lock, &q->shared_ticket);
    }
    write_lock_release(q->context->write_lock, &q->ticket);
}

static void series_done(struct env_work *work)
{
    struct validation_queue *q = CONTAINER_OF(work, struct validation_queue, work);
    struct list *link;

    assert(q->is_validating);
    while ((link = list_pop(&q->validating)) != NULL) {
        struct queued_commit *c = commit_at(link);

        if (c->result == VALIDATION_NEEDS_RESET) {
            q->validator_is_current = false;
            queue_commit(q, c, &q->refused);
        } else {
            complete_validation(q, c, c->result);
        }
    }
    q->is_validating = false;
    if (write_lock_waiters(q->context->write_lock) > 0 && !q->keeps_lock) {
        release_lock(q);
    }
    poll_queue(q);
}

/* A lone COMMIT needs no validation if nothing was applied since its snapshot. */
static void start_series(struct validation_queue *q)
{
    struct queued_commit *c = take_next(q);

    assert(q->has_lock);
    assert(!q->is_validating);
    if (q->pending == 0 && !has_waiting(q) &&
        open_transaction_is_current(c->open, applier_position(q->context->applier)->index)) {
        q->validator_is_current = false;
        complete_validation(q, c, VALIDATION_PASSED);
        return;
    }
    if (q->validator == NULL &&
        (q->validator = validator_new(store_transactions(q->context->store))) == NULL) {
        complete_validation(q, c, VALIDATION_FAILED);
        return;
    }
    for (unsigned count = 1; c != NULL; c = count++ < SERIES_MAX ? take_next(q) : NULL) {
        list_push(&q->validating, &c->link);
    }
    q->resets_validator = q->pending == 0;
    q->is_validating = q->validator_is_current = true;
    q->work = (struct env_work){
        .run = validate_on_thread, .done = series_done, .thread = ENV_TRANSACTION, .is_urgent = true};
    env_run(q->context->env, &q->work);
}

/* ---- the write lock ---- */

/* Requests or releases the write lock, or starts a series. Returns false if there is nothing to do now.
 * IS_NEW is true if the lock was just granted: a series then starts even if others are waiting. */
static bool take_step(struct validation_queue *q, bool is_new)
{
    struct write_lock *write_lock = q->context->write_lock;

    if (q->is_validating) {
        return false;
    }
    if (q->pending == 0) {
        q->keeps_lock = false;
        write_lock_release(write_lock, &q->shared_ticket);
    }
    if (!q->has_lock && !has_waiting(q)) {
        write_lock_release(write_lock, &q->ticket);
        return false;
    }
    if (!q->has_lock) {
        q->has_lock = !write_lock_is_requested(&q->ticket) && write_lock_take(write_lock, &q->ticket);
        return q->has_lock;
    }
    bool others_wait = !is_new && write_lock_waiters(write_lock) > 0;
    if ((others_wait && !q->keeps_lock) || (q->pending == 0 && !has_waiting(q))) {
        release_lock(q);
        return true;
    }
    if (others_wait || !has_waiting(q) || (q->pending > 0 && !q->validator_is_current)) {
        return false;
    }
    start_series(q);
    return true;
}

static void run_steps(struct validation_queue *q, bool is_new)
{
    if (q->is_polling) {
        return;
    }
    q->is_polling = true;
    for (; take_step(q, is_new); is_new = false) {
    }
    q->is_polling = false;
}

static void poll_queue(struct validation_queue *q)
{
    run_steps(q, false);
}

static void on_lock(struct write_lock_ticket *ticket, bool is_granted)
{
    struct validation_queue *q = CONTAINER_OF(ticket, struct validation_queue, ticket);
    struct queued_commit *c;

    q->has_lock = is_granted;
    while (!is_granted && (c = take_next(q)) != NULL) {
        complete_validation(q, c, VALIDATION_NOT_LEADER);
    }
    run_steps(q, true);
}

/* ---- COMMITs ---- */

void validation_queue_add(struct validation_queue *q, struct queued_commit *c)
{
    queue_commit(q, c, &q->waiting);
    poll_queue(q);
}

bool validation_queue_withdraw(struct validation_queue *q, struct queued_commit *c)
{
    if (c->state != COMMIT_WAITING) {
        return false;
    }
    set_state(q, c, COMMIT_OUT);
    list_remove(&c->link);
    poll_queue(q);
    return true;
}

void validation_queue_ended(struct validation_queue *q, struct queued_commit *c, bool has_committed,
                            bool validates_again)
{
    assert(q->pending > 0);
    q->pending--;
    q->validator_is_current = q->validator_is_current && has_committed;
    if (validates_again) {
        c->was_refused = true;
        queue_commit(q, c, &q->refused);
    } else {
        set_state(q, c, COMMIT_OUT);
    }
    poll_queue(q);
}

void validation_queue_init(struct validation_queue *q)
{
    list_init(&q->refused);
    list_init(&q->waiting);
    list_init(&q->validating);
    q->ticket =
        (struct write_lock_ticket){.notify = on_lock, .is_exclusive = true, .is_for_validation = true};
}

void validation_queue_close(struct validation_queue *q)
{
    validator_free(q->validator);
}

/* ---- invariants ---- */

/* Returns the length of LIST, and clears *ARE_IN_STATE if one of its COMMITs is not in STATE. */
static unsigned count_commits(const struct list *list, enum commit_state state, bool *are_in_state)
{
    unsigned count = 0;

    LIST_EACH (list, link) {
        *are_in_state = *are_in_state && commit_at(link)->state == state;
        count++;
    }
    return count;
}

static const char *check_lock(const struct validation_queue *q)
{
    if (q->has_lock != write_lock_is_granted(&q->ticket)) {
        return "validation_queue: has_lock says whether the ticket is granted";
    }
    if (write_lock_is_granted(&q->shared_ticket) != (q->pending > 0 && !q->has_lock)) {
        return "validation_queue: pending COMMITs hold the write lock, alone or as a single write";
    }
    if (q->has_lock) {
        return q->is_validating || q->pending > 0
                   ? NULL
                   : "validation_queue: the write lock is kept only for a series, or for pending COMMITs";
    }
    if (q->is_validating || q->validator_is_current || q->keeps_lock) {
        return "validation_queue: a series, a current validator and keeps_lock need the write lock";
    }
    return write_lock_is_requested(&q->ticket) != has_waiting(q)
               ? "validation_queue: the ticket waits exactly while a COMMIT waits"
               : NULL;
}

const char *validation_queue_check_state(const struct validation_queue *q,
                                         const unsigned count[COMMIT_STATES])
{
    bool are_in_state = true;
    unsigned waiting = count_commits(&q->waiting, COMMIT_WAITING, &are_in_state);
    unsigned refused = count_commits(&q->refused, COMMIT_WAITING, &are_in_state);
    unsigned validating = count_commits(&q->validating, COMMIT_VALIDATING, &are_in_state);

    if (q->broken != NULL) {
        return q->broken;
    }
    if (!are_in_state || waiting + refused != count[COMMIT_WAITING] ||
        validating != count[COMMIT_VALIDATING]) {
        return "validation_queue: a COMMIT is in the list of its state";
    }
    if (q->pending != count[COMMIT_PENDING]) {
        return "validation_queue: the count is that of the pending COMMITs";
    }
    if (q->is_validating != (validating > 0) || validating > SERIES_MAX) {
        return "validation_queue: a series has between 1 and SERIES_MAX COMMITs";
    }
    if (q->keeps_lock && q->pending == 0 && !q->is_validating) {
        return "validation_queue: keeps_lock ends with the pending COMMITs";
    }
    return q->is_polling ? "validation_queue: is_polling is true only inside a call" : check_lock(q);
}
