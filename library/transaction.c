/* The open transactions of quorate.h. Each has its own stream (an SQL session, storage/command/stream.h),
 * which begins with BEGIN and is not used after the transaction has ended. */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/attempts/stream_request_body.h"
#include "library/library.h"
#include "library/stream_call.h"
#include "storage/command/steps.h"
#include "storage/command/unknown_outcome.h"
#include "storage/statement/sql_text.h"
#include "storage/statement/sql_values.h"

enum { CODE_BUSY = 5 /* SQLite's result code SQLITE_BUSY */ };

struct quorate_transaction {
    struct quorate *node; /* The transaction holds a reference to the node (node_hold()). */
    struct stream stream;
    struct stream_loan loan;
    enum quorate_transaction_state state;
    int sqlite_code; /* SQLite's result code of the last call */
};

static struct steps no_steps(void)
{
    return (struct steps){.bytes = {.max = STREAM_REQUEST_BYTES_MAX}};
}

/* Sends the encoded statements STEPS as one request, and frees them. Errors: those of stream_call_run(). */
static int send_steps(struct quorate_transaction *t, struct steps *steps, bool commits,
                      struct call_result *ret_raw, struct error *e)
{
    const struct stream_call_order order = {
        .steps = steps, .level = READ_LINEARIZABLE, .changes = commits, .loan = &t->loan};
    struct stream_reply reply = {.file = NULL};
    int rv = stream_call_run(t->node, &t->stream, &order, &reply, e);

    buf_close(&steps->bytes);
    *ret_raw = reply.outcomes;
    return rv;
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

/* Runs the statements STEPS in the transaction T, and closes STEPS. They must not include a COMMIT.
 * RET_RESULT may be NULL. */
static int transaction_run(struct quorate_transaction *t, struct steps *steps,
                           struct quorate_result **ret_result, struct error *e)
{
    struct call_result raw = {.bytes = NULL};
    struct outcome last;
    int rv = send_steps(t, steps, false, &raw, e);

    if (rv != 0) {
        return transaction_fail(t, e);
    }
    if (t->stream.phase != STREAM_OPEN && t->state == QUORATE_TRANSACTION_OPEN) {
        t->state =
            t->stream.phase == STREAM_FAILED ? QUORATE_TRANSACTION_FAILED : QUORATE_TRANSACTION_ROLLED_BACK;
    }
    rv = last_outcome(t, &raw, &last, e);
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
               ? call_check(e)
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

static int begin(struct quorate *node, unsigned flags, struct quorate_transaction **ret_transaction,
                 struct error *e)
{
    struct quorate_transaction *t = calloc(1, sizeof *t);

    if (t == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a transaction");
    }
    node_hold(node);
    t->node = node;
    randombytes_buf(t->stream.id, sizeof t->stream.id);
    if ((flags & QUORATE_FOREIGN_KEYS_ON) != 0) {
        t->stream.settings.flags = STREAM_FOREIGN_KEYS_ON;
    } else if ((flags & QUORATE_FOREIGN_KEYS_OFF) != 0) {
        t->stream.settings.flags = STREAM_FOREIGN_KEYS_OFF;
    }
    struct steps steps = no_steps();
    steps_add_script(&steps, 0, cursor_of(begin_sql(flags), strlen(begin_sql(flags))));
    if (transaction_run(t, &steps, NULL, e) != 0) {
        e->code = (t->sqlite_code & OUTCOME_PRIMARY) == CODE_BUSY ? Q_BUSY : e->code;
        quorate_transaction_free(t);
        return (int)e->code;
    }
    *ret_transaction = t;
    return 0;
}

int quorate_begin(struct quorate *node, unsigned flags, struct quorate_transaction **ret_transaction,
                  struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct error e;
    int rv = check_flags(flags, &e);

    *ret_transaction = NULL;
    if (rv == 0) {
        rv = call_check_node(node, &e);
    }
    if (rv == 0) {
        rv = begin(node, flags, ret_transaction, &e);
    }
    return library_report(error, rv, &e);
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

/* Appends a step for each statement of SQL. Each step runs only if the previous one has succeeded. */
static void add_statements(struct steps *steps, const char *sql, const struct quorate_value *parameters,
                           size_t count)
{
    struct sql_text script = sql_text_whole(sql), s;
    struct buf condition = {.max = SIZE_MAX};

    for (size_t used = 0; sql_text_next(&script, &s);) {
        size_t wanted = sql_values_count(s.at, (size_t)(s.end - s.at));
        size_t given = wanted < count - used ? wanted : count - used;

        steps_add(steps, 0, cursor_of(condition.data, condition.len), sql_text_bytes(s), (uint32_t)given);
        while (given-- > 0) {
            library_put_parameter(&steps->bytes, &parameters[used++]);
        }
        buf_clear(&condition);
        condition_put(&condition, CONDITION_DONE, steps->count - 1);
        steps->bytes.failed = condition.failed != Q_OK ? condition.failed : steps->bytes.failed;
    }
    buf_close(&condition);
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

int quorate_transaction_execute(struct quorate_transaction *t, const char *sql,
                                const struct quorate_value *parameters, size_t count,
                                struct quorate_result **ret_result, struct quorate_error *error)
{
    struct steps steps = no_steps();
    struct error e;
    int rv = call_check(&e);

    if (ret_result != NULL) {
        *ret_result = NULL;
    }
    t->sqlite_code = 0;
    if (rv == 0) {
        rv = check_not_ended(t, &e);
    }
    if (rv == 0) {
        rv = library_check_sql(sql, parameters, count, &e);
    }
    if (rv == 0) {
        add_statements(&steps, sql, parameters, count);
        rv = check_statements(&steps, &e);
    }
    if (rv == 0) {
        rv = transaction_run(t, &steps, ret_result, &e);
    }
    if (rv == Q_SQL && t->state != QUORATE_TRANSACTION_FAILED) {
        rv = library_explain_sql(sql, count, &e);
    }
    buf_close(&steps.bytes);
    return library_report(error, rv, &e);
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

static int commit(struct quorate_transaction *t, struct error *e)
{
    struct steps steps = no_steps();
    struct call_result raw = {.bytes = NULL};
    struct outcome outcome;

    steps_add(&steps, 0, cursor_of(NULL, 0), cursor_of("COMMIT", strlen("COMMIT")), 0);
    int rv = send_steps(t, &steps, true, &raw, e);
    if (rv != 0) {
        return commit_unanswered(t, e);
    }
    rv = last_outcome(t, &raw, &outcome, e);
    free(raw.bytes);
    if (rv == 0) {
        t->state = QUORATE_TRANSACTION_COMMITTED;
    } else {
        t->state = t->stream.phase == STREAM_OPEN ? QUORATE_TRANSACTION_OPEN : QUORATE_TRANSACTION_FAILED;
    }
    return rv;
}

int quorate_commit(struct quorate_transaction *t, struct quorate_error *error)
{
    struct error e;
    int rv = call_check(&e);

    t->sqlite_code = 0;
    if (rv == 0 && t->state != QUORATE_TRANSACTION_COMMITTED) {
        rv = t->state == QUORATE_TRANSACTION_UNKNOWN ? 0 : check_not_ended(t, &e);
        if (rv == 0) {
            rv = commit(t, &e);
        }
    }
    return library_report(error, rv, &e);
}

/* Rolls the transaction back on the leader, unless it has ended. */
static void close_stream(struct quorate_transaction *t)
{
    if (t->stream.phase != STREAM_AUTOCOMMIT) {
        stream_call_roll_back(t->node, &t->stream);
        t->stream.phase = STREAM_AUTOCOMMIT;
    }
}

int quorate_rollback(struct quorate_transaction *t, struct quorate_error *error)
{
    struct error e;

    t->sqlite_code = 0;
    if (call_check(&e) != 0) {
        return library_report(error, Q_INVALID, &e);
    }
    if (t->state == QUORATE_TRANSACTION_COMMITTED || t->state == QUORATE_TRANSACTION_UNKNOWN) {
        check_not_ended(t, &e);
        e.code = t->state == QUORATE_TRANSACTION_UNKNOWN ? Q_UNKNOWN : e.code;
        return library_report(error, (int)e.code, &e);
    }
    close_stream(t);
    t->state = t->state == QUORATE_TRANSACTION_OPEN ? QUORATE_TRANSACTION_ROLLED_BACK : t->state;
    return 0;
}

void quorate_transaction_free(struct quorate_transaction *t)
{
    if (t == NULL) {
        return;
    }
    if (t->state == QUORATE_TRANSACTION_UNKNOWN) {
        /* The leader may or may not have got the unanswered COMMIT, so do not reuse its request number. */
        stream_skip_request(&t->stream);
    }
    close_stream(t);
    stream_loan_close(&t->loan);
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
