#include "library/operation_call.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "storage/stores/stores.h"
#include "stores/call_sql.h"
#include "stores/work_wait.h"

/* What only a call of a procedure needs, if it waits or may do without a log entry. */
struct steps_of_work {
    struct operation_call *owner;
    struct work_wait wait;
    struct buf command; /* the call of the procedure, with its idempotency key */
    size_t name_end;    /* the offset in its SQL at which the procedure's name ends */
    uint64_t wait_ms;
    struct waiting_request waiting;
    bool has_cancel_flag;
    /* For operation_call_await(): the call ends without a result in place of each WORK_CALL. */
    bool yields;
    unsigned calls;
    struct replica_wait poll; /* checks the cancel flag during WORK_SLEEP, at each tick and applied entry */
};

struct operation_call {
    struct call call;
    operation_parser *parse;
    enum read_level level;
    uint64_t timeout_ms, leader_term;
    bool may_write;
    struct submission submission; /* the running step, or the last one */
    struct steps_of_work *work;   /* NULL if the command is the only step */
};

/* ---- on the loop ---- */

static void end_call(struct operation_call *c)
{
    if (c->work != NULL) {
        waiting_end(&c->work->waiting, true);
    }
    call_end(&c->call);
}

static void on_answered(struct submission *s);

/* Takes the bytes of COMMAND. */
static void prepare_step(struct operation_call *c, struct buf *command, enum read_level level)
{
    submission_close(&c->submission);
    c->submission = (struct submission){.ended = on_answered};
    submission_init(&c->submission, c->call.node, command, level, c->timeout_ms,
                    (struct requester){.leader_term = c->leader_term, .is_patient = c->call.is_patient});
}

/* Appends the call of the companion: the same statement, with ".ready" after the name. */
static void put_companion(const struct steps_of_work *work, struct buf *to)
{
    struct buf sql = {.max = SIZE_MAX};
    struct command decoded;

    to->failed = (enum error_code)command_decode(work->command.data, work->command.len, &decoded, NULL);
    if (to->failed != Q_OK) {
        return;
    }
    const struct command_sql call = command_statement(&decoded.statement);

    buf_put_bytes(&sql, call.sql.p, work->name_end);
    buf_put_text(&sql, ".ready");
    buf_put_bytes(&sql, call.sql.p + work->name_end, cursor_left(&call.sql) - work->name_end);
    to->failed = sql.failed;
    command_put_sql(to, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, 1);
    command_put_statement(to, sql.data, sql.len, call.parameters);
    buf_put_bytes(to, call.parameter.p, (size_t)(decoded.statement.p - call.parameter.p));
    buf_close(&sql);
}

/* Keeps the companion's result, and finds the tables that it has read. Runs on a reader thread. */
static void on_reader(struct replica_request *request, const uint8_t *result, size_t n)
{
    struct operation_call *c = CONTAINER_OF(request, struct operation_call, submission.request);

    free(c->submission.result.bytes);
    if (!submission_copy_result(&c->submission.result, result, n, 0)) {
        error_set(&c->submission.error, Q_NOMEM, "out of memory for a call");
    }
    replica_read_tables(node_replica(c->call.node), request->command, request->len, &c->work->waiting.tables);
}

static void begin_step(struct operation_call *c)
{
    c->submission.cancel = call_cancel_flag(&c->call);
    submission_begin(&c->submission);
}

static void yield(struct operation_call *c)
{
    free(c->submission.result.bytes);
    c->submission.result.bytes = NULL;
    end_call(c);
}

static void submit_step(struct operation_call *c)
{
    const struct work_wait *wait = &c->work->wait;
    struct buf command = {.max = SIZE_MAX};

    if (wait->step == WORK_CALL && c->work->yields) {
        yield(c);
        return;
    }
    if (work_wait_asks(wait)) {
        put_companion(c->work, &command);
    } else {
        buf_put_bytes(&command, c->work->command.data, c->work->command.len);
    }
    if (wait->step == WORK_DRY_RUN && command.failed == Q_OK && !command_make_dry(&command)) {
        command.failed = Q_INVALID;
    }
    if (buf_check(&command, "the call", &c->call.error) != 0 ||
        !call_begin_step(&c->call, wait->step == WORK_CALL && c->may_write)) {
        buf_close(&command);
        end_call(c);
        return;
    }
    call_prolong(&c->call, c->timeout_ms);
    prepare_step(c, &command, wait->step == WORK_CONFIRM ? READ_LINEARIZABLE : c->level);
    if (wait->step == WORK_ASK) {
        c->work->waiting.tables = (struct touched_tables){.any = true};
        c->submission.request.level = READ_NONE;
        c->submission.request.format = on_reader;
    }
    begin_step(c);
}

static void on_woken(struct waiting_request *waiting, enum waiting_why why)
{
    struct steps_of_work *work = CONTAINER_OF(waiting, struct steps_of_work, waiting);
    struct operation_call *c = work->owner;

    replica_end_wait(&work->poll);
    if (why == WAITING_CLOSED) {
        error_set(&c->call.error, Q_CLOSED, "this node is stopping");
        end_call(c);
    } else if (why == WAITING_LEADERLESS) {
        error_set(&c->call.error, Q_NO_LEADER, "this node has no leader, so it would not notice new work");
        end_call(c);
    } else if (call_ends_wait(&c->call)) {
        submission_explain_cancel(&c->call.error);
        end_call(c);
    } else {
        work_wait_wake(&work->wait);
        submit_step(c);
    }
}

static void on_poll(struct replica_wait *poll, UNUSED const struct error *failed)
{
    struct steps_of_work *work = CONTAINER_OF(poll, struct steps_of_work, poll);

    if (call_ends_wait(&work->owner->call)) {
        waiting_expire_now(&work->waiting);
    } else {
        replica_wait(node_replica(work->owner->call.node), poll);
    }
}

static void begin_sleep(struct operation_call *c)
{
    struct steps_of_work *work = c->work;

    work->waiting.index = c->submission.result.index;
    work->waiting.due_us = work->wait.due_us;
    if (!call_begin_step(&c->call, false) ||
        waiting_begin(work->wait.all, &work->waiting, &c->call.error) != 0) {
        end_call(c);
        return;
    }
    call_prolong(&c->call, UINT64_MAX);
    if (work->has_cancel_flag || c->call.queued.queue != NULL) {
        replica_wait(node_replica(c->call.node), &work->poll);
    }
}

/* True if a statement in the answer RAW has returned a row, or has only written. Sets FAILED if one has
 * failed. An answer that cannot be read counts as work, so that the call ends with the parser's error. */
static bool has_rows(const struct call_result *raw, struct error *failed)
{
    struct result_sql item;
    struct cursor body;
    struct error ignored;
    bool found = false;

    if (result_open(raw->bytes, raw->len, RESULT_SQL, &body, &ignored) != 0) {
        return true;
    }
    while (result_next_item(&body, &item)) {
        struct cursor rows = body;

        if (item.item == RESULT_STATEMENT_ERROR) {
            statement_error(failed, item.text);
        }
        found = found || item.item == RESULT_WRITE || (item.item == RESULT_ROWS && result_next_row(&rows));
        result_skip_rows(&body, &item);
    }
    return found;
}

static void run_step(struct operation_call *c)
{
    switch (c->work->wait.step) {
    case WORK_RESPOND: end_call(c); break;
    case WORK_SLEEP: begin_sleep(c); break;
    default: submit_step(c); break;
    }
}

static void on_answered(struct submission *s)
{
    struct operation_call *c = CONTAINER_OF(s, struct operation_call, submission);
    struct error failed;
    bool found = false;

    if (c->work != NULL && c->work->yields && error_is_retryable_if_idempotent(&s->error) &&
        !call_is_left(&c->call)) {
        yield(c); /* The caller's own call waits for a leader. */
        return;
    }
    if (s->error.code != Q_OK) {
        c->call.error = s->error;
    }
    if (s->error.code != Q_OK || c->work == NULL) {
        end_call(c);
        return;
    }
    struct work_wait *wait = &c->work->wait;

    failed.code = Q_OK;
    if (work_wait_asks(wait)) {
        work_wait_read_ready(wait, s->result.bytes, s->result.len, &failed);
    } else {
        found = has_rows(&s->result, &failed);
    }
    if (c->work->yields && wait->step == WORK_ASK && work_wait_lacks_companion(wait, &failed)) {
        error_set(&c->call.error, Q_NOT_FOUND, "the procedure has no companion");
        end_call(c);
        return;
    }
    work_wait_next(wait, &failed, found);
    run_step(c);
}

static void operation_call_enter(struct loop_queue_item *visit)
{
    struct operation_call *c = CONTAINER_OF(visit, struct operation_call, call.visit);
    struct steps_of_work *work = c->work;

    if (work == NULL) {
        begin_step(c);
        return;
    }
    work->wait.all = node_waiting(c->call.node);
    if (work->wait_ms != 0) {
        work->wait.until_us = env_now_us(waiting_env(work->wait.all)) + work->wait_ms * 1000;
    }
    work->waiting.until_us = work->wait.until_us;
    if (work->yields) {
        work_wait_resume(&work->wait, work->calls);
    } else {
        work_wait_begin(&work->wait);
    }
    run_step(c);
}

/* ---- on the caller's thread ---- */

static void operation_call_close(struct call *call)
{
    struct operation_call *c = CONTAINER_OF(call, struct operation_call, call);

    submission_close(&c->submission);
    if (c->work != NULL) {
        buf_close(&c->work->command);
        free(c->work);
    }
}

bool operation_call_read(struct cursor sql, struct call_statement *ret_call)
{
    struct sql_text script = sql_text_in(sql), first, second;

    return sql_text_is(script, VERB_CALL) && sql_text_next(&script, &first) &&
           !sql_text_next(&script, &second) && call_statement_read(first, ret_call);
}

/* True if COMMAND is one CALL and nothing else. RET_NAME then gets the procedure's name, borrowed from
 * COMMAND, and RET_NAME_END the offset of its end in the SQL. */
static bool is_one_call(const struct buf *command, struct cursor *ret_name, size_t *ret_name_end)
{
    struct call_statement call;
    struct command decoded;

    if (command->failed != Q_OK || command_decode(command->data, command->len, &decoded, NULL) != 0 ||
        !command_is_sql(decoded.op) || decoded.statements != 1) {
        return false;
    }
    const struct cursor sql = command_statement(&decoded.statement).sql;

    if (!operation_call_read(sql, &call)) {
        return false;
    }
    *ret_name = cursor_of(call.name, call.name_len);
    *ret_name_end = (size_t)(ret_name->end - sql.p);
    return true;
}

/* Gives C its steps of work, if OP needs any. Call it before the idempotency key is added. */
static int plan_work(struct operation_call *c, const struct operation *op, struct error *e)
{
    const struct call_limits *limits = call_limits();
    struct cursor name;
    size_t name_end;

    if (limits->wait_ms == 0 && (!op->may_idle || limits->key[0] != '\0')) {
        return 0;
    }
    TRY(buf_check(&op->command, "the command", e));
    if (!is_one_call(&op->command, &name, &name_end)) {
        return limits->wait_ms == 0
                   ? 0
                   : error_set(e, Q_INVALID,
                               "wait_ms is for one call of a procedure, such as queue.take: to wait for rows "
                               "or keys, use quorate_wait_change() or quorate_follow()");
    }
    if ((c->work = malloc(sizeof *c->work)) == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a call");
    }
    const uint64_t same = XXH3_64bits(op->command.data, op->command.len);
    const bool idles = limits->key[0] == '\0' && work_wait_can_idle((const char *)name.p, cursor_left(&name));

    *c->work = (struct steps_of_work){.owner = c,
                                      .wait.idle_hash = idles ? same : 0,
                                      .name_end = name_end,
                                      .wait_ms = limits->wait_ms,
                                      .waiting = {.same = same,
                                                  .wakes = WORK_WAKES,
                                                  .tables.any = true,
                                                  .has_no_connection = true,
                                                  .woken = on_woken},
                                      .has_cancel_flag = limits->cancel != NULL,
                                      .poll.reached = on_poll};
    c->work->wait.has_companion = work_wait_has_built_in_companion((const char *)name.p, cursor_left(&name));
    list_init(&c->work->poll.link);
    return 0;
}

/* A procedure of the program may write, although its call has a read level. */
static bool may_write(const struct operation *op)
{
    struct stores_procedure one;

    return op->procedure == NULL ? op->level == READ_STRONG
                                 : !stores_find(op->procedure, strlen(op->procedure), &one) || !one.reads;
}

int operation_call_new(struct quorate *node, struct operation *op, struct call **ret_call)
{
    struct operation_call *c =
        call_new(sizeof *c, node, operation_call_enter, call_timeout_ms(node), &op->error);

    if (c == NULL) {
        return Q_NOMEM;
    }
    c->call.close = operation_call_close;
    c->call.is_patient = call_is_patient(node);
    c->parse = op->parse;
    c->level = op->level;
    c->timeout_ms = call_timeout_ms(node);
    c->leader_term = call_limits()->leader_term;
    if (plan_work(c, op, &op->error) != 0 ||
        submission_prepare(&op->command, call_limits(), &op->error) != 0) {
        call_discard(&c->call);
        return (int)op->error.code;
    }
    c->may_write = may_write(op);
    if (c->work != NULL) {
        c->work->command = op->command;
        buf_init(&op->command, 0);
    } else {
        c->call.changes = c->may_write;
        prepare_step(c, &op->command, op->level);
    }
    *ret_call = &c->call;
    return 0;
}

int operation_call_result(struct call *call, struct quorate_result *r, struct error *e)
{
    struct operation_call *c = CONTAINER_OF(call, struct operation_call, call);

    r->raw = c->submission.result;
    c->submission.result.bytes = NULL;
    return c->parse(r, e);
}

int operation_call_await(struct quorate *node, struct buf *command, unsigned calls, uint64_t index,
                         struct call_result *ret_result, struct error *e)
{
    struct operation op = {.command = *command, .level = READ_LINEARIZABLE, .may_idle = true};
    struct call *call;
    int rv = operation_call_new(node, &op, &call);

    *command = op.command;
    if (rv != 0) {
        return error_copy(e, &op.error);
    }
    struct operation_call *c = CONTAINER_OF(call, struct operation_call, call);

    assert(c->work != NULL);
    c->work->yields = c->work->wait.has_companion = true;
    c->work->calls = calls;
    c->submission.result.index = index;
    if ((rv = call_wait(call, e)) == 0) {
        *ret_result = c->submission.result;
        c->submission.result.bytes = NULL;
    }
    call_release(call);
    return rv;
}
