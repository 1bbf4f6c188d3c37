/* quorate_migrate(). The table schema_steps has a row for each step that has run. A step and its row are one
 * write, so the primary key refuses a second run: by another instance, or by a retry after an unknown
 * outcome. */
#include <string.h>

#include "base/cancel_flag.h"
#include "library/call_options.h"
#include "library/library.h"
#include "library/operation.h"
#include "library/repeat.h"
#include "library/trace.h"
#include "storage/command/transaction_control.h"
#include "stores/call_sql.h"

struct migration {
    struct quorate *node;
    struct call_limits limits;
    const char *const *steps;
    size_t count;
};

/* Runs OP with retries, and fills the zeroed R. Closes the command of OP. If the program has set no timeout,
 * the retries do not end: an instance may start long before a majority does, or wait for another instance's
 * long step. */
static int run_with_retries(const struct migration *m, struct operation *op, struct quorate_result *r,
                            struct error *e)
{
    int rv = op->error.code != Q_OK ? error_copy(e, &op->error) : 0;

    for (bool again = rv == 0; again;) {
        struct buf copy = {.max = SIZE_MAX, .failed = op->command.failed};

        buf_put_bytes(&copy, op->command.data, op->command.len);
        rv = repeat_command(m->node, &m->limits, &copy, op->level, &r->raw, e);
        again = rv != 0 && m->limits.timeout_ms == 0 && (rv == Q_UNKNOWN || error_is_retryable(e));
        if (again && cancel_flag_is_set(m->limits.cancel)) {
            rv = rv == Q_UNKNOWN ? rv : submission_explain_cancel(e);
            break;
        }
    }
    buf_close(&op->command);
    return rv != 0 ? rv : op->parse(r, e);
}

static bool is_step(struct quorate_value recorded, const char *sql)
{
    return recorded.type == QUORATE_TEXT && recorded.len == strlen(sql) &&
           memcmp(recorded.bytes, sql, recorded.len) == 0;
}

/* Checks that the rows R of schema_steps are the first steps of the program. */
static int compare_steps(const struct migration *m, const struct quorate_result *r, struct error *e)
{
    for (size_t i = 0; i < r->rows && i < m->count; i++) {
        if (quorate_result_value(r, i, 0).integer != (int64_t)i + 1 ||
            !is_step(quorate_result_value(r, i, 1), m->steps[i])) {
            error_set(e, Q_CONFLICT,
                      "step %zu differs from the step that has run: restore its text from the table "
                      "schema_steps, and add the change as a new step",
                      i + 1);
            error_because(e, QUORATE_STEP_EDITED, i + 1);
            return Q_CONFLICT;
        }
    }
    if (r->rows > m->count) {
        error_set(e, Q_MISMATCH,
                  "the schema is newer than this program: %zu steps have run, and the program has %zu",
                  r->rows, m->count);
        error_because(e, QUORATE_NEWER_SCHEMA, r->rows);
        return Q_MISMATCH;
    }
    return 0;
}

/* Finds out how many steps have run. Errors: those of compare_steps(), and of a linearizable read. */
static int count_applied(const struct migration *m, size_t *ret_applied, struct error *e)
{
    struct quorate_result r = {.rows = 0};
    struct operation op;

    operation_query(&op, QUORATE_LINEARIZABLE, "SELECT step, sql FROM schema_steps ORDER BY step", NULL, 0);
    int rv = run_with_retries(m, &op, &r, e);
    if (rv == 0 || (rv == Q_SQL && e->reason == REASON_NO_SUCH_TABLE)) {
        rv = compare_steps(m, &r, e);
        *ret_applied = r.rows;
    } else {
        error_wrap(e, "cannot read the table schema_steps");
    }
    library_result_close(&r);
    return rv;
}

/* Runs the step at index I. Its row comes first, so that an instance that is too late does no work. */
static int apply_step(const struct migration *m, size_t i, struct error *e)
{
    const struct value row[] = {call_sql_number(i + 1), call_sql_text(m->steps[i])};
    struct quorate_result r = {.rows = 0};
    struct operation op;
    struct trace trace;

    trace_begin(&trace, m->node, m->steps[i], &m->limits);
    operation_begin_script(&op, 3);
    call_sql_put_statement(&op.command,
                           "CREATE TABLE IF NOT EXISTS schema_steps (step INTEGER PRIMARY KEY, "
                           "sql TEXT NOT NULL, applied_at INTEGER NOT NULL)",
                           NULL, 0);
    call_sql_put_statement(&op.command, "INSERT INTO schema_steps VALUES (?, ?, now_ms())", row, 2);
    call_sql_put_statement(&op.command, m->steps[i], NULL, 0);
    operation_end_script(&op);
    int rv = trace_report(&trace, NULL, run_with_retries(m, &op, &r, e), e);

    library_result_close(&r);
    return rv != 0 ? error_wrap(e, "step %zu", i + 1) : 0;
}

/* Refuses a ROLLBACK, which would undo the step and its row without an error. */
static int check_step(const char *sql, size_t number, struct error *e)
{
    if (sql == NULL) {
        return error_set(e, Q_INVALID, "step %zu is NULL", number);
    }
    for (struct sql_text script = sql_text_whole(sql), s; sql_text_next(&script, &s);) {
        if (transaction_control_of(s) == CONTROL_ROLLBACK) {
            return error_set(e, Q_INVALID, "step %zu has a ROLLBACK, so it could never be applied", number);
        }
    }
    return 0;
}

static int migrate(const struct migration *m, struct error *e)
{
    size_t applied = 0;

    TRY(call_check(e));
    TRY(call_check_node(m->node, e));
    for (size_t i = 0; i < m->count; i++) {
        TRY(check_step(m->steps != NULL ? m->steps[i] : NULL, i + 1, e));
    }
    TRY(count_applied(m, &applied, e));
    while (applied < m->count) {
        const size_t tried = applied;
        struct error failed;
        int rv = apply_step(m, tried, &failed);

        if (rv == 0) {
            applied++;
            continue;
        }
        if (failed.reason == REASON_UNIQUE) { /* of the step's row, or of the step's own SQL */
            TRY(count_applied(m, &applied, e));
        }
        if (applied <= tried) {
            return error_copy(e, &failed);
        }
    }
    return 0;
}

static int migrate_within(struct quorate *node, const struct call_limits *limits, const char *const *steps,
                          size_t count, struct quorate_error *error)
{
    const struct migration m = {.node = node, .limits = *limits, .steps = steps, .count = count};
    struct error e;

    return library_report(error, migrate(&m, &e), &e);
}

int quorate_migrate(struct quorate *node, const char *const *steps, size_t count, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    return migrate_within(node, call_limits(), steps, count, error);
}

int quorate_migrate_with(struct quorate *node, const struct quorate_call_options *options,
                         const char *const *steps, size_t count, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct call_limits limits;

    call_options_read(options, &limits);
    return migrate_within(node, &limits, steps, count, error);
}
