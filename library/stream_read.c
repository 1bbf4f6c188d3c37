#include "library/stream_read.h"

#include <stdlib.h>

#include "storage/command/steps.h"
#include "storage/execute/stream_run.h"

enum { FRAME_BYTES = 64 }; /* about what a command has besides its statement */

/* The stream's own rules decide about all other steps (stream_run.h). */
static bool find_read(const struct stream *stream, const struct steps *steps, struct step *ret_step)
{
    struct cursor c = cursor_of(steps->bytes.data, steps->bytes.len);
    struct cursor near;

    if (stream->phase != STREAM_AUTOCOMMIT || steps->count != 1 || !steps_next(&c, ret_step)) {
        return false;
    }
    if (ret_step->options == STEP_DESCRIBES && ret_step->kind == STEP_OTHER) {
        return !step_is_wrong_control(ret_step->statement.sql, &near);
    }
    return ret_step->kind == STEP_READ ||
           (ret_step->kind == STEP_WRITE && ret_step->options == STEP_DESCRIBES);
}

/* Returns false if RESULT has no answer of the statement, for example because a row is too large for it. */
static bool take_result(const struct call_result *result, struct call_result *ret_outcomes)
{
    struct buf outcomes = {.max = SIZE_MAX};
    struct stream_result answer;
    struct cursor body;
    struct error ignored;

    if (result_open(result->bytes, result->len, RESULT_SQL, &body, &ignored) != 0 ||
        !stream_result_next(&body, &answer)) {
        return false;
    }
    answer.outcome.autocommit = true;
    buf_reserve(&outcomes, result->len);
    outcome_put(&outcomes, &answer.outcome);
    if (outcomes.failed != Q_OK) {
        buf_close(&outcomes);
        return false;
    }
    ret_outcomes->bytes = buf_detach(&outcomes, &ret_outcomes->len);
    ret_outcomes->index = result->index;
    return true;
}

int stream_read_run(struct quorate *node, const struct stream *stream, const struct stream_call_order *order,
                    struct stream_reply *ret_reply, struct error *e)
{
    struct command_stream settings = stream->settings;
    struct call_result result = {.bytes = NULL};
    struct buf command = {.max = SIZE_MAX};
    struct open_read *rest = NULL;
    struct step step;

    if (!find_read(stream, order->steps, &step) || !call_may_read(node, COMMAND_SQL_QUERY, order->level)) {
        return CALL_DECLINED;
    }
    settings.flags |= step.options == STEP_DESCRIBES ? STREAM_DESCRIBES : 0;
    buf_reserve(&command, cursor_left(&step.bytes) + FRAME_BYTES);
    command_put_sql(&command, COMMAND_SQL_QUERY, 0, 1);
    buf_put_bytes(&command, step.bytes.p, cursor_left(&step.bytes));
    command_add_stream(&command, &settings);
    int rv =
        command.failed == Q_OK ? call_read(node, &command, order->level, &result, &rest, e) : CALL_DECLINED;

    /* With these errors the statement fails, and not the request. */
    if (rv == Q_SQL || rv == Q_INVALID || rv == Q_TOO_BIG || rv == Q_NO_SPACE ||
        (rv == 0 && !take_result(&result, &ret_reply->outcomes))) {
        open_read_free(rest);
        rv = CALL_DECLINED;
    } else if (rv == 0) {
        ret_reply->rest = rest;
    }
    free(result.bytes);
    buf_close(&command);
    return rv;
}
