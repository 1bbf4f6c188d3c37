#include "cluster/transactions/txn_commit.h"

#include <assert.h>
#include <inttypes.h>

#include "cluster/requests/requests.h"
#include "cluster/transactions/concurrent.h"
#include "cluster/transactions/exclusive.h"
#include "cluster/transactions/txn_end.h"

/* ---- the result ---- */

/* Gives the COMMIT's step its outcome: the error WHY if that is set, and otherwise the result in RESPONSE.
 * Returns how T has ended. */
static enum txn_counter report_result(struct txn *t, const struct batcher_answer *response, struct error *why)
{
    struct stream_run *run = &t->part->attempt.run;
    struct stream_result result;
    struct cursor body;

    stream_run_end_transaction(run);
    if (why->code != Q_OK || result_open(response->result, response->len, RESULT_SQL, &body, why) != 0 ||
        !stream_result_next(&body, &result)) {
        if (why->code == Q_CONFLICT && t->chain.is_orphan) {
            error_set(why, Q_CONFLICT, "%s", stream_failure_text(STREAM_ORPHANED));
        }
        stream_run_refuse(run, why);
        return C_FAILED;
    }
    if (result.outcome.end == OUTCOME_FAILED) {
        if (strcmp(outcome_code_name(result.outcome.code), "SQLITE_ABORT") == 0) {
            context_log(t->owner->context, "transaction_differs index=%" PRIu64, response->index);
        }
        stream_run_take(run, &result);
        return result.outcome.code == (uint32_t)stream_failure_code(STREAM_CONFLICT) ? C_CONFLICT : C_FAILED;
    }
    stream_run_succeed(run);
    return C_COMMITTED;
}

/* Ends T if an earlier attempt had taken the idempotency key of the COMMIT, and responds as that attempt did.
 * Returns false if this attempt was the first. No statement runs again: `enum replay` describes a retry. */
static bool end_as_retry(struct txn *t, const struct batcher_answer *response)
{
    struct transaction_part *part = t->part;
    struct cursor result = cursor_of(response->result, response->len);
    enum replay retry = REPLAY_OTHER;
    struct error e = {.code = Q_OK};
    uint64_t index;

    if (response->error.code != Q_OK || !result_open_replay(&result, &retry, &index, &e)) {
        return false;
    }
    int rv = e.code != Q_OK ? attempt_conflict(&part->attempt, retry, &e)
                            : transaction_part_take_response(part, result, &e);
    txn_end(t, C_ROLLED_BACK);
    transaction_part_finish(part, rv != 0 ? &e : NULL);
    return true;
}

/* The COMMIT was applied or refused, or this node will never learn its outcome. */
static void on_committed(struct trials_command *command, const struct batcher_answer *response)
{
    struct txn *t = CONTAINER_OF(command, struct txn, commit);
    struct transaction_part *part = t->part;
    struct error why = response->error;
    bool is_lost = why.code == Q_UNKNOWN || why.code == Q_NOT_LEADER || why.code == Q_CLOSED;

    assert(t->state == TXN_COMMITTING);
    t->listing.commit = NULL;
    attempt_note_index(&part->attempt, response->index);
    if (is_lost) {
        write_lock_wait_for_log(t->owner->context->write_lock);
    }
    if (t->kind == TXN_CONCURRENT && !t->has_released_lock && concurrent_commit_ended(t, response)) {
        return;
    }
    if (is_lost) {
        part->attempt.may_have_written = part->attempt.may_have_written || why.code == Q_UNKNOWN;
        txn_end(t, C_FAILED);
        transaction_part_finish(part, &why);
        return;
    }
    if (end_as_retry(t, response) || concurrent_retry_after_trial(t, response)) {
        return;
    }
    enum txn_counter how = report_result(t, response, &why);
    bool has_committed = how == C_COMMITTED;
    part->has_key = has_committed;
    part->attempt.may_have_written = part->attempt.may_have_written || has_committed;
    t->entry_index = has_committed ? response->index : 0;
    txn_end(t, how);
    /* The next transaction runs while this response is sent. */
    write_lock_poll(part->attempt.context->write_lock);
    transaction_part_finish(part, NULL);
}

/* ---- submitting ---- */

/* Lets other writes continue, although the COMMIT of T has not ended. */
static void release_lock(struct txn *t)
{
    t->has_released_lock = true;
    t->is_submitted = false;
    if (t->kind == TXN_CONCURRENT) {
        validation_queue_ended(&t->owner->validation_queue, &t->validation, false, false);
    } else {
        write_lock_release(t->owner->context->write_lock, &t->ticket);
    }
}

static void release_lock_for_trial(struct trials_command *command)
{
    release_lock(CONTAINER_OF(command, struct txn, commit));
}

/* The number of commands that should share a log entry, and so a sync, with the COMMIT of T. */
static uint32_t group_size(const struct txn *t)
{
    return t->kind == TXN_CONCURRENT ? concurrent_group_size(t) : exclusive_group_size(t);
}

/* Queues the COMMIT for the log. Errors: those of trials_push() and large_commit_send(). */
static int push_commit(struct txn *t, const struct command *decoded, struct error *e)
{
    struct context *c = t->owner->context;

    t->listing.commit = &t->commit;
    if (t->kind == TXN_EXCLUSIVE && requests_need_parts(c->requests, decoded, t->commit.len)) {
        return large_commit_send(c, &t->commit, txn_timeout_ms(c), &t->listing.large, e);
    }
    return trials_push(c->trials, &t->commit, decoded, e);
}

static struct txn *transaction_of(struct attempt *a)
{
    return CONTAINER_OF(a, struct transaction_part, attempt)->transaction;
}

/* Encodes the writes, the response and the idempotency key as one command. May run on a thread. */
static int encode_commit(struct attempt *a, struct error *e)
{
    struct txn *t = transaction_of(a);
    struct buf response = {.max = SIZE_MAX};

    transaction_part_put_response(t->part, &response);
    open_transaction_put_commit(t->open, cursor_of(response.data, response.failed == Q_OK ? response.len : 0),
                                &a->command);
    buf_close(&response);
    TRY(attempt_seal(a, true, t->part->key_step, e));
    return command_decode(a->command.data, a->command.len, &t->decoded, e);
}

static void on_commit_encoded(struct attempt *a, const struct error *failed)
{
    struct txn *t = transaction_of(a);
    const struct open_transaction_status status = open_transaction_status(t->open);
    struct batcher_answer refused = {.result = NULL};

    if (t->is_cancelled) {
        txn_fail_commit(t, t->failure);
        return;
    }
    t->commit = (struct trials_command){
        .bytes = a->command.data,
        .len = a->command.len,
        .deadline_ms = env_now_ms(a->context->env) + 2 * txn_timeout_ms(a->context),
        .requester = a->body->requester,
        .ran = {.elapsed_ns = status.elapsed_ns > t->tried_ns ? status.elapsed_ns : t->tried_ns,
                .disk_bytes = status.disk_bytes,
                .lacks_calls = t->tried_ns == 0 && open_transaction_has_calls(t->open),
                .only_calls = t->only_calls},
        .wanted_commands = group_size(t),
        .is_chained = t->kind == TXN_EXCLUSIVE,
        .done = on_committed,
        .release_lock = t->kind == TXN_CONCURRENT || t->only_calls ? release_lock_for_trial : NULL,
    };
    bool is_too_late = !txn_is_in_term(t); /* the next leader may have reported a rollback */
    if (is_too_late) {
        refused.error = trials_not_leader;
    } else if (failed != NULL) {
        refused.error = *failed;
    } else if (push_commit(t, &t->decoded, &refused.error) == 0) {
        t->is_submitted = t->kind == TXN_EXCLUSIVE && t->listing.large == NULL;
        if (t->is_submitted) {
            exclusive_offer_lock(t);
        }
        return;
    }
    on_committed(&t->commit, &refused);
}

/* No timeout withdraws a COMMIT, so this node learns its outcome for as long as it leads. A concurrent COMMIT
 * fits into one entry, and is encoded inside this call, because it must reach the log in the order of
 * validation. */
static void submit_commit(struct txn *t)
{
    size_t bytes = t->kind == TXN_EXCLUSIVE ? open_transaction_status(t->open).bytes : 0;

    assert(t->state == TXN_COMMITTING);
    attempt_encode(&t->part->attempt, bytes, encode_commit, on_commit_encoded);
}

static void on_validated(struct queued_commit *validation, enum validation_result how)
{
    struct txn *t = CONTAINER_OF(validation, struct txn, validation);

    if (concurrent_validated(t, how)) {
        submit_commit(t);
    }
}

void txn_commit(struct txn *t)
{
    txn_set_state(t, TXN_COMMITTING);
    t->wait_began_ms = txn_now_ms(t);
    txn_allow_checkpoints(t);
    if (t->kind == TXN_CONCURRENT) {
        t->validation = (struct queued_commit){
            .open = t->open, .rights = t->part->attempt.run.rights, .validated = on_validated};
        validation_queue_add(&t->owner->validation_queue, &t->validation);
    } else {
        submit_commit(t);
    }
}

/* A COMMIT that is being validated, encoded or sent in fragments fails when that step has ended. */
void txn_commit_abort_for_operator(struct listing *listing, enum stream_failure failure)
{
    struct txn *t = CONTAINER_OF(listing, struct txn, listing);

    if (t->state != TXN_COMMITTING) {
        txn_abort(t, failure);
    } else if (validation_queue_withdraw(&t->owner->validation_queue, &t->validation)) {
        txn_fail_commit(t, failure);
    } else {
        t->is_cancelled = true;
        t->failure = failure;
        open_transaction_stop(t->open, failure);
        long_writes_remove(&t->listing.write);
        if (t->kind == TXN_EXCLUSIVE) {
            release_lock(t);
        }
    }
}
