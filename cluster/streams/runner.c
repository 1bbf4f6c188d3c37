#include "cluster/streams/runner.h"

#include "cluster/requests/requests.h"

static void runner_go_on(struct runner *r);

static struct runner *runner_of(struct attempt *a)
{
    return CONTAINER_OF(a, struct runner, part.attempt);
}

/* FAILED NULL: all steps have their outcomes. */
static void runner_finish(struct runner *r, const struct error *failed)
{
    struct attempt *a = &r->part.attempt;
    struct stream_answer answer = {.replay = a->replay,
                                   .stream = a->run.stream,
                                   .outcomes = cursor_of(a->run.outcomes.data, a->run.outcomes.len),
                                   .index = a->index};

    answer.stream.request++;
    if (failed != NULL) {
        answer.error = *failed;
    } else if (stream_run_check(&a->run, &answer.error) == Q_TOO_BIG && a->may_have_written) {
        error_wrap(&answer.error, "its writes were done");
    }
    if (a->may_have_written) {
        stream_answer_doubt(&answer.error);
    }
    r->done(r, &answer);
}

/* ---- what a command has answered ---- */

/* A command that is refused as a whole, and VACUUM, answer without a status. */
static void take_plain(struct stream_run *run, struct cursor body)
{
    struct result_sql item;
    struct error why;

    if (result_next_item(&body, &item) && item.item == RESULT_STATEMENT_ERROR) {
        error_set(&why, Q_SQL, "%.*s", (int)cursor_left(&item.text), (const char *)item.text.p);
        stream_run_refuse(run, &why);
    } else {
        stream_run_succeed(run);
    }
}

/* The steps end as if they had run one by one. FIRST is the result of the first statement; a failure behind
 * that of the last one is the COMMIT's. Returns whether it has committed. */
static bool take_batch(struct stream_run *run, const struct stream_result *first, struct cursor body)
{
    struct stream_result result = *first;
    struct step step;
    bool failed;

    run->stream.phase = STREAM_OPEN;
    stream_run_succeed(run);
    do {
        failed = result.outcome.end == OUTCOME_FAILED;
        stream_run_take(run, &result);
    } while (!failed && stream_result_next(&body, &result));
    if (failed) {
        stream_run_next(run, &step); /* all are skipped up to the ROLLBACK */
    }
    stream_run_end_transaction(run);
    stream_run_succeed(run);
    return !failed;
}

static void runner_take(struct runner *r, const uint8_t *bytes, size_t n)
{
    struct attempt *a = &r->part.attempt;
    struct stream_result result;
    struct cursor body;
    struct error why;
    bool done = false;

    if (result_open(bytes, n, RESULT_SQL, &body, &why)) {
        stream_run_refuse(&a->run, &why);
        return;
    }
    struct cursor rest = body;
    if (!stream_result_next(&rest, &result)) {
        take_plain(&a->run, body);
    } else if (r->batch > 0) {
        done = take_batch(&a->run, &result, rest);
    } else {
        done = result.outcome.end == OUTCOME_DONE && result.outcome.writes;
        stream_run_take(&a->run, &result);
    }
    a->may_have_written = a->may_have_written || (done && r->writes);
}

/* An earlier attempt may have done what is refused now. */
static void on_recalled(struct attempt *a, const struct cursor *result, const struct error *failed)
{
    struct runner *r = runner_of(a);

    if (failed != NULL) {
        runner_finish(r, failed);
        return;
    }
    if (result != NULL) {
        runner_take(r, result->p, cursor_left(result));
    } else {
        stream_run_refuse(&a->run, &r->refused);
    }
    runner_go_on(r);
}

/* Whether it tells of the statement, and not of this node or the cluster. Of a read, Q_BUSY tells of the
 * node. */
static bool is_of_step(const struct runner *r, enum error_code code)
{
    return code == Q_SQL || code == Q_INVALID || code == Q_TOO_BIG || code == Q_NO_SPACE ||
           (code == Q_BUSY && r->writes);
}

/* A read that a stop has ended has that error as its result. */
static struct error error_of(const struct runner *r, const struct replica_answer *answer)
{
    struct cursor body;
    struct error why;
    bool stopped = answer->error.code == Q_OK && !r->writes &&
                   result_open(answer->result, answer->len, RESULT_SQL, &body, &why) == Q_CLOSED;

    return stopped ? why : answer->error;
}

static void runner_submit(struct runner *r);

static void on_answer(struct replica_request *request, const struct replica_answer *answer)
{
    struct attempt *a = CONTAINER_OF(request, struct attempt, request);
    struct runner *r = runner_of(a);
    struct error e = error_of(r, answer);

    attempt_saw(a, answer->index);
    r->unknown = e.code == Q_UNKNOWN || (r->unknown && e.code != Q_OK);
    if (e.code == Q_OK) {
        runner_take(r, answer->result, answer->len);
        runner_go_on(r);
    } else if (e.code == Q_UNKNOWN && !context_ends(a->context) &&
               env_now_ms(a->context->env) < r->deadline_ms) {
        runner_submit(r); /* its key tells */
    } else if (answer->replay != REPLAY_NONE) {
        attempt_conflict(a, answer->replay, &e);
        runner_finish(r, &e);
    } else if (r->unknown || !is_of_step(r, e.code)) {
        a->may_have_written = a->may_have_written || r->unknown;
        runner_finish(r, &e);
    } else if (r->writes && e.code == Q_BUSY) {
        r->refused = e;
        attempt_cancel(a, a->run.number, &r->refused, on_recalled);
    } else if (r->writes && e.code == Q_NO_SPACE) {
        r->refused = e;
        attempt_recall(a, a->run.number, on_recalled);
    } else {
        stream_run_refuse(&a->run, &e);
        runner_go_on(r);
    }
}

/* ---- steps outside of a transaction ---- */

static bool is_abandoned(const struct replica_request *request)
{
    const struct runner *r = CONTAINER_OF(request, const struct runner, part.attempt.request);

    return r->abandoned(r);
}

static void runner_submit(struct runner *r)
{
    struct attempt *a = &r->part.attempt;
    uint64_t now = env_now_ms(a->context->env);

    a->request.timeout_ms = r->deadline_ms > now ? r->deadline_ms - now : 1;
    requests_submit(a->context->requests, &a->request);
}

/* Sends COUNT statements, which begin at STEPS, as one command. READS: it may not write. */
static void send_steps(struct runner *r, struct cursor steps, uint32_t count, bool reads)
{
    struct attempt *a = &r->part.attempt;
    struct cursor again = steps;
    bool only_reads = true, surely_writes = false;
    struct step step;
    struct error e;

    for (uint32_t i = 0; i < count && steps_next(&again, &step); i++) {
        only_reads = only_reads && (step.kind == STEP_READ || (step.options & STEP_DESCRIBES) != 0);
        surely_writes = surely_writes || step.kind == STEP_WRITE;
    }
    r->writes = !reads && !only_reads &&
                (stream_run_may_write(&a->run) || stream_run_may_call(&a->run, steps, count));
    buf_clear(&a->command);
    command_put_sql(&a->command, r->writes ? COMMAND_SQL_REQUEST : COMMAND_SQL_QUERY,
                    r->batch > 0 ? COMMAND_TRANSACTION : 0, count);
    for (uint32_t i = 0; i < count && steps_next(&steps, &step); i++) {
        buf_put_bytes(&a->command, step.bytes.p, cursor_left(&step.bytes));
    }
    const struct command_stream settings = stream_run_settings(&a->run, &step);
    command_add_stream(&a->command, &settings);
    if (attempt_seal(a, r->writes, a->run.number, &e)) {
        runner_finish(r, &e);
        return;
    }
    surely_writes = surely_writes && r->writes; /* then no reader has to compile it first */
    a->request = (struct replica_request){
        .command = a->command.data,
        .len = a->command.len,
        .level = surely_writes ? READ_STRONG : a->order->level,
        .spill = surely_writes ? NULL : r->spill,
        .abandoned = r->abandoned != NULL ? is_abandoned : NULL,
        .done = on_answer,
    };
    r->unknown = false;
    r->deadline_ms = env_now_ms(a->context->env) + a->order->timeout_ms;
    runner_submit(r);
}

static void on_part_done(struct transaction_part *part, const struct error *failed)
{
    struct runner *r = CONTAINER_OF(part, struct runner, part);

    if (failed != NULL || part->attempt.run.stream.phase == STREAM_OPEN) {
        runner_finish(r, failed);
    } else {
        runner_go_on(r);
    }
}

static void runner_go_on(struct runner *r)
{
    struct attempt *a = &r->part.attempt;
    struct step step;

    if (!stream_run_next(&a->run, &step)) {
        runner_finish(r, NULL);
        return;
    }
    struct cursor behind = {.p = step.bytes.end, .end = a->run.left.end};
    bool begins = step.kind == STEP_BEGIN || step.kind == STEP_BEGIN_READONLY;
    r->batch = begins ? steps_batch(behind, a->run.number) : 0;
    if (r->batch > 0) {
        send_steps(r, behind, r->batch, step.kind == STEP_BEGIN_READONLY);
    } else if (step_is_statement(step.kind)) {
        send_steps(r, a->run.left, 1, false);
    } else {
        transactions_run(a->context->transactions, &r->part);
    }
}

void runner_start(struct runner *r)
{
    struct attempt *a = &r->part.attempt;

    r->part.done = on_part_done;
    r->part.transaction = NULL;
    if (a->run.stream.phase == STREAM_FAILED) {
        transactions_break(a->context->transactions, a->order);
    }
    if (a->run.stream.phase == STREAM_OPEN) {
        transactions_run(a->context->transactions, &r->part); /* also without steps: it counts the requests */
    } else {
        runner_go_on(r);
    }
}
