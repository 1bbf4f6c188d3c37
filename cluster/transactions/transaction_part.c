#include "cluster/transactions/transaction_part.h"

#include <assert.h>

#include "cluster/attempts/skip_record.h"
#include "cluster/transactions/txn_table.h"
#include "storage/execute/idempotency.h"

enum {
    KEPT_RESPONSE_MAX = IDEMPOTENCY_ANSWER_MAX - 256, /* leaves space for the rest of the result */
};

enum step_kind transaction_part_next_step(const struct transaction_part *part)
{
    struct cursor left = part->attempt.run.left;
    struct step step = {.kind = STEP_NOTHING};

    steps_next(&left, &step);
    return step.kind;
}

void transaction_part_put_response(const struct transaction_part *part, struct buf *response)
{
    const struct stream_run *run = &part->attempt.run;
    size_t n = run->outcomes.len - part->start.bytes;

    if (COMMAND_STREAM_BYTES + n <= KEPT_RESPONSE_MAX) {
        command_put_stream(response, &run->stream.settings);
        buf_put_bytes(response, n > 0 ? run->outcomes.data + part->start.bytes : NULL, n);
    }
}

int transaction_part_take_response(struct transaction_part *part, struct cursor result, struct error *e)
{
    struct stream_run *run = &part->attempt.run;
    struct stream_result committed;
    struct outcome outcome;
    struct cursor body;

    part->has_key = true;
    if (skip_record_find(result, &body)) {
        return attempt_take_skip(&part->attempt, body, e);
    }
    part->attempt.may_have_written = true;
    attempt_note_replay(&part->attempt, 0);
    stream_run_rewind(run, &part->start);
    if (result_open(result.p, cursor_left(&result), RESULT_SQL, &body, e) ||
        !stream_result_next(&body, &committed) || cursor_left(&committed.status.answer) == 0) {
        return attempt_conflict(&part->attempt, REPLAY_NO_ANSWER, e);
    }
    run->stream.settings = command_get_stream(&committed.status.answer);
    while (outcome_next(&committed.status.answer, &outcome)) {
        stream_run_put(run, &outcome);
    }
    stream_run_end_transaction(run);
    stream_run_succeed(run);
    return 0;
}

void transaction_part_finish(struct transaction_part *part, const struct error *failed)
{
    assert(part != NULL);
    struct transactions *ts = part->owner;

    part->done(part, failed);
    txn_wake_if_released(ts);
}
