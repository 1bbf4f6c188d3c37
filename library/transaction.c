/* The open transactions of quorate.h. Each has its own stream (an SQL session, storage/command/stream.h),
 * which begins with BEGIN and is not used after the transaction has ended.
 *
 * Each call has two halves: put_...() checks it and encodes its statements, and conclude_...() reads the
 * reply. The blocking functions wait between them; a queue runs the second half before its callback. */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "base/race_detector.h"
#include "cluster/attempts/stream_request_body.h"
#include "library/call_options.h"
#include "library/library.h"
#include "library/queue.h"
#include "library/stream_call.h"
#include "library/trace.h"
#include "storage/command/steps.h"
#include "storage/command/unknown_outcome.h"
#include "storage/statement/sql_text.h"
#include "storage/statement/sql_values.h"

enum { CODE_BUSY = 5 /* SQLite's result code SQLITE_BUSY */ };

struct quorate_transaction {
    struct quorate *node; /* The transaction holds a reference to the node (node_hold()). */
    struct stream stream;
    struct loan *loan;    /* see struct stream_call_order */
    uint64_t leader_term; /* demanded at its begin; 0: any */
    enum quorate_transaction_state state;
    int sqlite_code;        /* SQLite's result code of the last call */
    atomic_uint holders;    /* the program, and a queued call until its callback has returned */
    atomic_bool is_pending; /* true from the submission of a queued call until its callback */
    bool lacks_values;      /* true if the last SQL had more parameters than values */
};

/* What a request has got: its answer RAW if RV is 0, or else an error. */
struct reply {
    int rv;
    struct call_result raw;
};

static struct steps no_steps(void)
{
    return (struct steps){.bytes = {.max = STREAM_REQUEST_BYTES_MAX}};
}

static struct stream_call_order order_of(struct quorate_transaction *t, const struct steps *steps,
                                         bool commits)
{
    return (struct stream_call_order){.steps = steps,
                                      .level = READ_LINEARIZABLE,
                                      .leader_term = t->leader_term,
                                      .changes = commits,
                                      .loan = &t->loan};
}

/* Sends the encoded statements STEPS as one request, and waits. Errors: those of stream_call_run(). */
static struct reply send_steps(struct quorate_transaction *t, const struct steps *steps, bool commits,
                               struct error *e)
{
    const struct stream_call_order order = order_of(t, steps, commits);
    struct stream_reply reply = {.file = NULL};
    int rv = stream_call_run(t->node, &t->stream, &order, &reply, e);

    return (struct reply){.rv = rv, .raw = reply.outcomes};
}

static int check_idle(const struct quorate_transaction *t, struct error *e)
{
    return !atomic_load(&t->is_pending)
               ? 0
               : error_set(e, Q_INVALID,
                           "a call of this transaction is pending: make the next in its callback");
}

/* Finds the result of the last statement that ran, in the encoded answer RAW. Errors: Q_SQL if that statement
 * has failed; Q_CORRUPT. */
static int last_outcome(struct quorate_transaction *t, const struct call_result *raw,
                        struct outcome *ret_last, struct error *e)
{
    struct cursor c = cursor_of(raw->bytes, raw->len);
    struct outcome one;

    *ret_last = (struct outcome){.end = OUTCOME_SKIPPED};
    while (outcome_next(&c, &one) && one.end != OUTCOME_SKIPPED) {
        *ret_last = one;
    }
    TRY(result_check(&c, e));
    if (ret_last->end != OUTCOME_FAILED) {
        return 0;
    }
    t->sqlite_code = (int)ret_last->code;
    return outcome_error(ret_last, e);
}

/* Marks the transaction T as failed after a request got no answer. Call it only if the request cannot have
 * committed, because it turns Q_UNKNOWN (outcome unknown) in E into Q_TIMEOUT. Returns the code of E. */
static int transaction_fail(struct quorate_transaction *t, struct error *e)
{
    stream_skip_request(&t->stream);
    t->state = QUORATE_TRANSACTION_FAILED;
    e->code = e->code == Q_UNKNOWN ? Q_TIMEOUT : e->code;
    return (int)e->code;
}

/* Updates the transaction T after a request without a COMMIT, and frees its REPLY. RET_RESULT may be NULL. */
static int conclude_steps(struct quorate_transaction *t, struct reply reply,
                          struct quorate_result **ret_result, struct error *e)
{
    struct call_result raw = reply.raw;
    struct outcome last;

    if (reply.rv != 0) {
        return transaction_fail(t, e);
    }
    if (t->stream.phase != STREAM_OPEN && t->state == QUORATE_TRANSACTION_OPEN) {
        t->state =
            t->stream.phase == STREAM_FAILED ? QUORATE_TRANSACTION_FAILED : QUORATE_TRANSACTION_ROLLED_BACK;
    }
    int rv = last_outcome(t, &raw, &last, e);
    if (rv == 0 && ret_result != NULL) {
        return library_result_of(&raw, &last, ret_result, e);
    }
    free(raw.bytes);
    return rv;
}

/* ---- beginning a transaction ---- */

enum { KIND_FLAGS = QUORATE_READ_ONLY | QUORATE_CONCURRENT | QUORATE_EXCLUSIVE | QUORATE_DEFERRED };

static int check_flags(unsigned flags, struct error *e)
{
    const unsigned keys = QUORATE_FOREIGN_KEYS_ON | QUORATE_FOREIGN_KEYS_OFF;

    const unsigned kind = flags & KIND_FLAGS;

    return (flags & ~keys) == kind && (kind & (kind - 1)) == 0 && (flags & keys) != keys
               ? 0
               : error_set(e, Q_INVALID,
                           "invalid flags %u: combine one of QUORATE_READ_ONLY, QUORATE_CONCURRENT, "
                           "QUORATE_DEFERRED and QUORATE_EXCLUSIVE with one of QUORATE_FOREIGN_KEYS_ON "
                           "and QUORATE_FOREIGN_KEYS_OFF",
                           flags);
}

static const char *begin_sql(unsigned flags)
{
    switch (flags & KIND_FLAGS) {
    case QUORATE_READ_ONLY: return "BEGIN READONLY";
    case QUORATE_CONCURRENT: return "BEGIN CONCURRENT";
    case QUORATE_EXCLUSIVE: return "BEGIN IMMEDIATE";
    case QUORATE_DEFERRED: return "PRAGMA transactions = deferred; BEGIN";
    default: return "BEGIN";
    }
}

/* Makes a transaction, and appends its BEGIN to STEPS. Returns NULL and sets E on error. */
static struct quorate_transaction *put_begin(struct quorate *node, unsigned flags, struct steps *steps,
                                             struct error *e)
{
    if (check_flags(flags, e) != 0 || call_check_node(node, e) != 0) {
        return NULL;
    }
    struct quorate_transaction *t = calloc(1, sizeof *t);

    if (t == NULL) {
        error_set(e, Q_NOMEM, "out of memory for a transaction");
        return NULL;
    }
    node_hold(node);
    t->node = node;
    atomic_init(&t->holders, 1);
    t->leader_term = call_limits()->leader_term;
    randombytes_buf(t->stream.id, sizeof t->stream.id);
    if ((flags & QUORATE_FOREIGN_KEYS_ON) != 0) {
        t->stream.settings.flags = STREAM_FOREIGN_KEYS_ON;
    } else if ((flags & QUORATE_FOREIGN_KEYS_OFF) != 0) {
        t->stream.settings.flags = STREAM_FOREIGN_KEYS_OFF;
    }
    steps_add_script(steps, 0, cursor_of(begin_sql(flags), strlen(begin_sql(flags))));
    return t;
}

/* Returns T; or frees it, and returns NULL with the error in E. */
static struct quorate_transaction *conclude_begin(struct quorate_transaction *t, struct reply reply,
                                                  struct error *e)
{
    if (conclude_steps(t, reply, NULL, e) == 0) {
        return t;
    }
    e->code = (t->sqlite_code & OUTCOME_PRIMARY) == CODE_BUSY ? Q_BUSY : e->code;
    quorate_transaction_free(t);
    return NULL;
}

int quorate_begin(struct quorate *node, unsigned flags, struct quorate_transaction **ret_transaction,
                  struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct steps steps = no_steps();
    struct trace trace;
    struct error e;

    trace_begin(&trace, node, begin_sql(flags), call_limits());
    struct quorate_transaction *t = call_check(&e) == 0 ? put_begin(node, flags, &steps, &e) : NULL;

    *ret_transaction = t != NULL ? conclude_begin(t, send_steps(t, &steps, false, &e), &e) : NULL;
    buf_close(&steps.bytes);
    return trace_report(&trace, error, *ret_transaction != NULL ? 0 : (int)e.code, &e);
}

/* ---- statements ---- */

/* Returns Q_INVALID if the transaction has ended, because further statements would run in autocommit mode. */
static int check_not_ended(const struct quorate_transaction *t, struct error *e)
{
    if (t->stream.phase != STREAM_AUTOCOMMIT && t->state != QUORATE_TRANSACTION_UNKNOWN) {
        return 0;
    }
    if (t->state == QUORATE_TRANSACTION_UNKNOWN) {
        return error_set(e, Q_INVALID,
                         "the transaction has ended: call quorate_commit() again for its outcome");
    }
    return error_set(e, Q_INVALID, "the transaction has ended: %s",
                     t->state == QUORATE_TRANSACTION_COMMITTED ? "it is committed" : "it was rolled back");
}

/* Appends a step for each statement of SQL. Each step runs only if the previous one has succeeded. Returns
 * false if SQL has more parameters than COUNT. */
static bool add_statements(struct steps *steps, const char *sql, const struct quorate_value *parameters,
                           size_t count)
{
    struct sql_text script = sql_text_whole(sql), s;
    struct buf condition = {.max = SIZE_MAX};
    bool has_values = true;

    for (size_t used = 0; sql_text_next(&script, &s);) {
        size_t wanted = sql_values_count(s.at, (size_t)(s.end - s.at));
        size_t given = wanted < count - used ? wanted : count - used;

        has_values = has_values && given == wanted;
        steps_add(steps, 0, cursor_of(condition.data, condition.len), sql_text_bytes(s), (uint32_t)given);
        while (given-- > 0) {
            library_put_parameter(&steps->bytes, &parameters[used++]);
        }
        buf_clear(&condition);
        condition_put(&condition, CONDITION_DONE, steps->count - 1);
        steps->bytes.failed = condition.failed != Q_OK ? condition.failed : steps->bytes.failed;
    }
    buf_close(&condition);
    return has_values;
}

static int check_statements(const struct steps *steps, struct error *e)
{
    struct cursor c = cursor_of(steps->bytes.data, steps->bytes.len);
    struct steps_summary summary;
    struct step step;
    int rv = buf_check(&steps->bytes, "the SQL with its parameters", e);

    if (rv == 0) {
        rv = steps_check(c, &summary, e);
    }
    while (rv == 0 && steps_next(&c, &step)) {
        if (step.kind == STEP_COMMIT || step.kind == STEP_ROLLBACK) {
            rv = error_set(e, Q_INVALID,
                           "COMMIT and ROLLBACK are not allowed here, and nothing was done: call "
                           "quorate_commit() or quorate_rollback()");
        }
    }
    return rv;
}

static int put_execute(struct quorate_transaction *t, const char *sql, const struct quorate_value *parameters,
                       size_t count, struct steps *steps, struct error *e)
{
    TRY(check_idle(t, e));
    t->sqlite_code = 0;
    TRY(check_not_ended(t, e));
    TRY(library_check_sql(sql, parameters, count, e));
    t->lacks_values = !add_statements(steps, sql, parameters, count);
    return check_statements(steps, e);
}

static int conclude_execute(struct quorate_transaction *t, struct reply reply,
                            struct quorate_result **ret_result, struct error *e)
{
    int rv = conclude_steps(t, reply, ret_result, e);

    return rv == Q_SQL && t->state != QUORATE_TRANSACTION_FAILED ? library_explain_sql(t->lacks_values, e)
                                                                 : rv;
}

int quorate_transaction_execute(struct quorate_transaction *t, const char *sql,
                                const struct quorate_value *parameters, size_t count,
                                struct quorate_result **ret_result, struct quorate_error *error)
{
    struct steps steps = no_steps();
    struct trace trace;
    struct error e;

    trace_begin(&trace, t->node, sql, call_limits());
    int rv = call_check(&e);

    if (ret_result != NULL) {
        *ret_result = NULL;
    }
    if (rv == 0) {
        rv = put_execute(t, sql, parameters, count, &steps, &e);
    }
    if (rv == 0) {
        rv = conclude_execute(t, send_steps(t, &steps, false, &e), ret_result, &e);
    }
    buf_close(&steps.bytes);
    return trace_report(&trace, error, rv, &e);
}

/* ---- commit and rollback ---- */

/* Updates the state of the transaction T after its COMMIT got the error E instead of an answer. The state
 * becomes unknown if T was open and may have committed; otherwise T has failed. */
static int commit_unanswered(struct quorate_transaction *t, struct error *e)
{
    const bool is_repeat = t->state == QUORATE_TRANSACTION_UNKNOWN;
    const bool may_commit = is_repeat || t->state == QUORATE_TRANSACTION_OPEN;
    const enum commit_attempt attempt = is_repeat ? COMMIT_ATTEMPT_REPEATED : COMMIT_ATTEMPT_FIRST;

    if (!may_commit || !unknown_outcome_after(attempt, NULL, e)) {
        return transaction_fail(t, e);
    }
    t->state = QUORATE_TRANSACTION_UNKNOWN;
    return is_repeat ? error_wrap(e, "the outcome of the commit is still unknown") : Q_UNKNOWN;
}

/* Appends the COMMIT to STEPS, unless T is committed already. */
static int put_commit(struct quorate_transaction *t, struct steps *steps, struct error *e)
{
    TRY(check_idle(t, e));
    t->sqlite_code = 0;
    if (t->state == QUORATE_TRANSACTION_COMMITTED) {
        return 0;
    }
    if (t->state != QUORATE_TRANSACTION_UNKNOWN) {
        TRY(check_not_ended(t, e));
    }
    steps_add(steps, 0, cursor_of(NULL, 0), cursor_of("COMMIT", strlen("COMMIT")), 0);
    return 0;
}

static int conclude_commit(struct quorate_transaction *t, struct reply reply, struct error *e)
{
    struct outcome outcome;

    if (reply.rv != 0) {
        return commit_unanswered(t, e);
    }
    int rv = last_outcome(t, &reply.raw, &outcome, e);
    free(reply.raw.bytes);
    if (rv == 0) {
        t->state = QUORATE_TRANSACTION_COMMITTED;
    } else {
        t->state = t->stream.phase == STREAM_OPEN ? QUORATE_TRANSACTION_OPEN : QUORATE_TRANSACTION_FAILED;
    }
    return rv;
}

int quorate_commit(struct quorate_transaction *t, struct quorate_error *error)
{
    struct steps steps = no_steps();
    struct trace trace;
    struct error e;

    trace_begin(&trace, t->node, "COMMIT", call_limits());
    int rv = call_check(&e);

    if (rv == 0) {
        rv = put_commit(t, &steps, &e);
    }
    if (rv == 0 && t->state != QUORATE_TRANSACTION_COMMITTED) {
        rv = conclude_commit(t, send_steps(t, &steps, true, &e), &e);
    }
    buf_close(&steps.bytes);
    return trace_report(&trace, error, rv, &e);
}

/* Rolls the transaction back on the leader, unless it has ended. */
static void close_stream(struct quorate_transaction *t)
{
    if (t->stream.phase != STREAM_AUTOCOMMIT) {
        stream_call_roll_back(t->node, &t->stream);
    }
}

static int check_rollback(struct quorate_transaction *t, struct error *e)
{
    TRY(check_idle(t, e));
    t->sqlite_code = 0;
    if (t->state != QUORATE_TRANSACTION_COMMITTED && t->state != QUORATE_TRANSACTION_UNKNOWN) {
        return 0;
    }
    check_not_ended(t, e);
    e->code = t->state == QUORATE_TRANSACTION_UNKNOWN ? Q_UNKNOWN : e->code;
    return (int)e->code;
}

static void conclude_rollback(struct quorate_transaction *t)
{
    t->stream.phase = STREAM_AUTOCOMMIT;
    t->state = t->state == QUORATE_TRANSACTION_OPEN ? QUORATE_TRANSACTION_ROLLED_BACK : t->state;
}

int quorate_rollback(struct quorate_transaction *t, struct quorate_error *error)
{
    struct trace trace;
    struct error e;

    trace_begin(&trace, t->node, "ROLLBACK", call_limits());
    int rv = call_check(&e);

    if (rv == 0) {
        rv = check_rollback(t, &e);
    }
    if (rv == 0) {
        close_stream(t);
        conclude_rollback(t);
    }
    return trace_report(&trace, error, rv, &e);
}

void quorate_transaction_free(struct quorate_transaction *t)
{
    if (t == NULL || !reference_drop(&t->holders)) {
        return;
    }
    if (t->state == QUORATE_TRANSACTION_UNKNOWN) {
        /* The leader may or may not have got the unanswered COMMIT, so do not reuse its request number. */
        stream_skip_request(&t->stream);
    }
    close_stream(t);
    loan_release(t->loan);
    node_release(t->node);
    free(t);
}

enum quorate_transaction_state quorate_transaction_get_state(const struct quorate_transaction *t)
{
    return t->state;
}

int quorate_transaction_sqlite_code(const struct quorate_transaction *t)
{
    return t->sqlite_code;
}

/* ---- through a queue ---- */

/* Takes the reply from a queued CALL that has ended. Its error is in CALL. */
static struct reply reply_of(struct call *call)
{
    struct quorate_transaction *t = call->subject;
    struct stream_reply reply = {.file = NULL};
    int rv = (int)call->error.code;

    if (rv == 0) {
        rv = stream_call_take_reply(call, &t->stream, &reply, &call->error);
    }
    return (struct reply){.rv = rv, .raw = reply.outcomes};
}

/* Runs the callback of CALL, and releases the call's reference to its transaction. */
static void call_back(struct call *call, int rv, struct quorate_result *result)
{
    struct quorate_transaction *t = call->subject;

    atomic_store(&t->is_pending, false);
    queue_call_back(call, rv, result);
    quorate_transaction_free(t);
}

static void finish_begin(struct call *call)
{
    struct quorate_transaction *const held = call->subject;
    struct quorate_transaction *t = conclude_begin(held, reply_of(call), &call->error);
    struct quorate_error error;

    library_report(&error, t == NULL, &call->error);
    trace_end(call->queued.trace, t == NULL ? &error : NULL);
    atomic_store(&held->is_pending, false);
    ((quorate_transaction_callback *)call->queued.done)(call->queued.ctx, t, t == NULL ? &error : NULL);
    quorate_transaction_free(held);
}

static void finish_execute(struct call *call)
{
    struct quorate_result *result = NULL;
    int rv = conclude_execute(call->subject, reply_of(call), &result, &call->error);

    call_back(call, rv, result);
}

static void finish_commit(struct call *call)
{
    struct quorate_transaction *t = call->subject;

    call_back(call,
              t->state != QUORATE_TRANSACTION_COMMITTED ? conclude_commit(t, reply_of(call), &call->error)
                                                        : 0,
              NULL);
}

static void finish_rollback(struct call *call)
{
    conclude_rollback(call->subject);
    call_back(call, 0, NULL);
}

static void end_at_once(struct loop_queue_item *visit)
{
    call_end(CONTAINER_OF(visit, struct call, visit));
}

/* Makes a call for a callback that needs no request. */
static struct call *new_empty_call(const struct quorate_transaction *t, struct error *e)
{
    return call_new(sizeof(struct call), t->node, end_at_once, 0, e);
}

static struct call *new_request(struct quorate_transaction *t, const struct steps *steps, bool commits,
                                struct error *e)
{
    struct stream_call_order order = order_of(t, steps, commits);

    /* A queued statement never runs on the caller's thread. */
    loan_release(t->loan);
    t->loan = NULL;
    order.loan = NULL;
    return stream_call_make(t->node, &t->stream, &order, e);
}

/* Submits CALL, which runs SQL, for T. CALL is NULL if making it has failed with E. */
static int push(struct quorate_queue *queue, struct quorate_transaction *t, struct call *call,
                const char *sql, void (*finish)(struct call *), call_callback *done, void *ctx,
                struct error *e)
{
    if (call == NULL) {
        return (int)e->code;
    }
    call->subject = t;
    call->queued.trace = trace_new(t->node, sql);
    atomic_fetch_add(&t->holders, 1);
    atomic_store(&t->is_pending, true);
    int rv = queue_push(queue, call, finish, done, ctx, e);
    if (rv != 0) {
        atomic_store(&t->is_pending, false);
        atomic_fetch_sub(&t->holders, 1);
    }
    return rv;
}

static int check_submit(const struct quorate_queue *queue, const struct quorate *node, bool has_callback,
                        struct error *e)
{
    call_options_refuse_for_transaction();
    TRY(queue_check(queue, has_callback, e));
    return queue_check_node(queue, node, e);
}

int quorate_submit_begin(struct quorate_queue *queue, const struct quorate_call_options *options,
                         unsigned flags, quorate_transaction_callback *done, void *ctx,
                         struct quorate_error *error)
{
    QUEUE_OPTIONS_UNTIL_RETURN(options);
    struct quorate *node = queue_node(queue);
    struct steps steps = no_steps();
    struct error e;
    struct quorate_transaction *t =
        check_submit(queue, node, done != NULL, &e) == 0 ? put_begin(node, flags, &steps, &e) : NULL;
    int rv = t != NULL ? push(queue, t, new_request(t, &steps, false, &e), begin_sql(flags), finish_begin,
                              (call_callback *)done, ctx, &e)
                       : (int)e.code;

    if (rv != 0) {
        quorate_transaction_free(t);
    }
    buf_close(&steps.bytes);
    return library_report(error, rv, &e);
}

int quorate_submit_transaction_execute(struct quorate_queue *queue, struct quorate_transaction *t,
                                       const struct quorate_call_options *options, const char *sql,
                                       const struct quorate_value *parameters, size_t count,
                                       quorate_callback *done, void *ctx, struct quorate_error *error)
{
    QUEUE_OPTIONS_UNTIL_RETURN(options);
    struct steps steps = no_steps();
    struct error e;
    int rv = check_submit(queue, t->node, done != NULL, &e);

    if (rv == 0) {
        rv = put_execute(t, sql, parameters, count, &steps, &e);
    }
    if (rv == 0) {
        rv = push(queue, t, new_request(t, &steps, false, &e), sql, finish_execute, (call_callback *)done,
                  ctx, &e);
    }
    buf_close(&steps.bytes);
    return library_report(error, rv, &e);
}

int quorate_submit_commit(struct quorate_queue *queue, struct quorate_transaction *t,
                          const struct quorate_call_options *options, quorate_callback *done, void *ctx,
                          struct quorate_error *error)
{
    QUEUE_OPTIONS_UNTIL_RETURN(options);
    struct steps steps = no_steps();
    struct error e;
    int rv = check_submit(queue, t->node, done != NULL, &e);

    if (rv == 0) {
        rv = put_commit(t, &steps, &e);
    }
    if (rv == 0) {
        struct call *call = t->state != QUORATE_TRANSACTION_COMMITTED ? new_request(t, &steps, true, &e)
                                                                      : new_empty_call(t, &e);

        rv = push(queue, t, call, "COMMIT", finish_commit, (call_callback *)done, ctx, &e);
    }
    buf_close(&steps.bytes);
    return library_report(error, rv, &e);
}

int quorate_submit_rollback(struct quorate_queue *queue, struct quorate_transaction *t,
                            quorate_callback *done, void *ctx, struct quorate_error *error)
{
    QUEUE_OPTIONS_UNTIL_RETURN(NULL);
    struct error e;
    int rv = check_submit(queue, t->node, done != NULL, &e);

    if (rv == 0) {
        rv = check_rollback(t, &e);
    }
    if (rv == 0) {
        struct call *call = t->stream.phase != STREAM_AUTOCOMMIT
                                ? stream_call_make_rollback(t->node, &t->stream, &e)
                                : new_empty_call(t, &e);

        rv = push(queue, t, call, "ROLLBACK", finish_rollback, (call_callback *)done, ctx, &e);
    }
    return library_report(error, rv, &e);
}
