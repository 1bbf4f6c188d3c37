#include "storage/execute/run.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/instruction_limit.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/statement.h"

uint64_t run_elapsed_ns(const struct run *run)
{
    return store_now_ns(run->s->config) - run->started_ns;
}

void run_cut_result(const struct run *run, size_t at)
{
    run->result->len = run->result->failed == Q_OK ? at : run->result->len;
}

void run_put_write(const struct run *run)
{
    struct command_counters counters = {0};

    if (run->s->determinism != NULL) {
        counters = determinism_counters(run->s->determinism);
    }
    result_put_write(run->result, run_elapsed_ns(run), counters.last_rowid, (uint64_t)counters.changes);
}

void run_begin_string(struct run *run, uint32_t position)
{
    struct sql *s = run->s;

    run->string = position;
    run->steps = 0;
    run->refusal = s->copied != NULL ? refusals_find(s->copied, s->position, position) : NULL;
}

static int copy_refusal(struct run *run, struct error *e)
{
    const struct refusal *refusal = run->refusal;

    run->writes = refusal->writes;
    return run_fail(run_with_code(run, (int)refusal->code), e, "%.*s", (int)cursor_left(&refusal->text),
                    (const char *)refusal->text.p);
}

int run_end_string(struct run *run, int rv, struct error *e)
{
    if (rv == RUN_FAILED && run->s->noted != NULL) {
        refusals_put_string(run->s->noted, &(struct refusal){.command = run->s->position,
                                                             .string = run->string,
                                                             .steps = run->steps,
                                                             .code = (uint32_t)run->code,
                                                             .writes = run->writes,
                                                             .text = cursor_of(run->why, strlen(run->why))});
    }
    return rv <= 0 && run->refusal != NULL ? copy_refusal(run, e) : rv;
}

int run_follow_leader(struct run *run, struct error *e)
{
    return run->refusal != NULL && run->steps == run->refusal->steps ? copy_refusal(run, e) : 0;
}

int run_begin_step(struct run *run, struct error *e)
{
    TRY(run_follow_leader(run, e));
    run->steps++;
    return 0;
}

int run_fail(struct run *run, struct error *e, const char *format, ...)
{
    va_list values;
    char *text;

    va_start(values, format);
    int n = vasprintf(&text, format, values);
    va_end(values);
    if (n < 0) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    free(run->why);
    run->why = text;
    return RUN_FAILED;
}

struct run *run_with_code(struct run *run, int code)
{
    run->code = code;
    return run;
}

int run_refuse_write(struct run *run, struct error *e)
{
    return run_fail(run_with_code(run, SQLITE_READONLY), e, SQL_WRITE_REFUSED);
}

int run_fail_with(struct run *run, struct error *e)
{
    return run_fail(run_with_code(run, sql_error_code(e->code)), e, "%s", e->text);
}

int run_fail_budget(struct run *run, struct error *e)
{
    return run_fail(run_with_code(run, SQLITE_INTERRUPT), e,
                    "this takes more than %llu instructions of SQLite, the limit of one request %s",
                    (unsigned long long)run->s->budget->max,
                    sql_can(run->s, ABILITY_CHANGING_LIMIT) ? INSTRUCTION_LIMIT_NAMES
                                                            : "(option sql-instructions)");
}

/* E is a failure of this node by its code. Returns that code, or RUN_FAILED if a client's SQL may be its
 * cause: SQLite calls the database malformed during a write, although no checksum and no file call has
 * failed.
 *
 * SQL alone can make an index differ from its table, on all nodes. As a failure of the node, that would stop
 * the whole cluster at one entry. If only this node has the damage, its digest or its scan shows that. */
static int run_fail_or_stop(struct run *run, struct error *e)
{
    if (e->code != Q_CORRUPT || e->reason != 0 || run->s->transaction == NULL) {
        return (int)e->code;
    }
    transaction_doom(run->s->transaction); /* SQLite refuses each further write in it */
    return run_fail(run_with_code(run, SQLITE_CORRUPT), e,
                    "%s: an index or a virtual table does not match its rows (docs/run/repair.md)",
                    sqlite3_errstr(SQLITE_CORRUPT));
}

int run_fail_sqlite(struct run *run, int rc, struct error *e)
{
    struct sql *s = run->s;

    if (s->authorizer->has_refused_again) {
        run->steps--; /* a node that does not check would run the statement */
    }
    const char *reason = authorizer_take_reason(s->authorizer);
    int code = sql_error(s->db, rc, "statement", e);

    if (sql_error_is_node_failure((enum error_code)code)) {
        return run_fail_or_stop(run, e);
    }
    if (code == Q_DENIED && s->budget == NULL && sql_must_stop(s)) {
        code = Q_TIMEOUT; /* while it was compiled */
    }
    if (code == Q_TIMEOUT && s->budget != NULL) {
        return run_fail_budget(run, e);
    }
    if (code == Q_TIMEOUT) {
        run->is_node_stopping = s->ends != NULL && atomic_load(s->ends);
        reason = "query timeout";
        run->code = SQLITE_INTERRUPT;
    } else if (reason == NULL && s->zone->local.was_missed) {
        s->zone->local.was_missed = s->transaction != NULL && !s->stays_open; /* the writer refuses all */
        reason = CLUSTER_ZONE_MISSING;
        run->code = rc;
    } else {
        run->code = reason != NULL ? SQLITE_AUTH : rc;
    }
    return run_fail(run, e, "%s", reason != NULL ? reason : sqlite3_errmsg(s->db));
}

int run_end_trust(struct run *run, int rv, struct error *e)
{
    sql_trust(run->s, false);
    if (rv == 0) {
        return 0;
    }
    return sql_error_is_node_failure((enum error_code)rv) ? run_fail_or_stop(run, e)
                                                          : run_fail_sqlite(run, sql_error_code(e->code), e);
}

int run_check_foreign_keys(struct run *run, struct error *e)
{
    return run->t != NULL && !run->s->stays_open && foreign_keys_are_unresolved(run->s->db)
               ? run_fail(run_with_code(run, SQLITE_CONSTRAINT_FOREIGNKEY), e, FOREIGN_KEYS_FAILED)
               : 0;
}
