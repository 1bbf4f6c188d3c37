#include "storage/execute/run_call.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/statement_error.h"
#include "storage/execute/run_rights.h"
#include "storage/execute/run_statement.h"
#include "storage/sql/own_tables.h"
#include "storage/sqlite/statement.h"
#include "storage/stores/retention.h"
#include "storage/stores/stores.h"

/* Runs STATEMENT, which its owner finalizes, and brings the digest up to date. */
static int step_kept(struct run *run, sqlite3_stmt *statement, struct sql_bind *given, struct error *e)
{
    struct sql *s = run->s;
    bool wrote = !run_statement_reads(statement);

    sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1); /* as if it was compiled for this run */
    sql_trust(s, false);
    int rc = run_statement(run, statement, given, NULL, false, e);
    budget_ended(s->budget, statement);
    statement_end(statement);
    authorizer_reason(s->authorizer);
    sql_trust(s, true);
    return rc == 0 && wrote ? run_statement_follow(run, e) : rc;
}

int run_call_compile_next(struct run *run, struct procedure *p, struct error *e)
{
    struct sql *s = run->s;
    struct cursor text = cursor_of(p->next, (size_t)(p->body_end - p->next));
    unsigned before = p->statements;
    int rc = 0;

    /* It stays compiled: a later call may write. */
    if (run_statement_check_text(run, &text, s->transaction != NULL, e)) {
        return run_fail_with(run, e);
    }
    run->lists_schema = own_tables_may_show(p->body, (size_t)(p->body_end - p->body));
    while (rc == 0 && p->statements == before && cursor_left(&text) > 0) {
        sqlite3_stmt *statement = NULL;

        rc = run_statement_check_size(run, (const char *)text.p, p->body_end, e);
        if (rc != 0) {
            return rc;
        }
        sql_trust(s, false);
        int code = run_statement_compile(run, &text, &statement);
        rc = code != SQLITE_OK ? run_fail_sqlite(run, code, e) : 0;
        sql_trust(s, true);
        if (rc == RUN_FAILED && sql_can(s, ABILITY_BODY_CHECKS) && statement_error_is_at_call(run->why)) {
            rc = run_fail(run, e, "invalid: " PROCEDURES_NO_CALL);
        }
        if (statement != NULL) {
            rc = procedures_keep(p, statement, (const char *)text.p, e);
        }
    }
    return rc;
}

/* :call is drawn when the first statement uses it. */
static int add_call_id(struct run *run, sqlite3_stmt *statement, struct buf *values, uint32_t *count,
                       bool *has, struct error *e)
{
    struct value id = {.type = VALUE_NULL};

    if (*has || sqlite3_bind_parameter_index(statement, ":" PROCEDURES_CALL) == 0) {
        return 0;
    }
    if (run->t != NULL) {
        id.type = VALUE_INTEGER;
        int rc = determinism_next_id(run->s->determinism, &id.integer);
        if (rc != SQLITE_OK) {
            return run_fail_sqlite(run, rc, e);
        }
    }
    command_put_parameter(values, PROCEDURES_CALL, strlen(PROCEDURES_CALL), &id);
    *has = true;
    (*count)++;
    return buf_check(values, "the parameters of a call", e);
}

/* Runs the statements of P with COUNT VALUES; only the last one's answer stays. */
static int step_procedure(struct run *run, struct procedure *p, struct buf *values, uint32_t count,
                          struct error *e)
{
    size_t at = run->result->len;
    bool has_id = false;
    int rc = 0;

    for (unsigned i = 0; rc == 0; i++) {
        rc = i == p->statements ? run_call_compile_next(run, p, e) : 0;
        if (rc != 0 || i == p->statements) {
            break;
        }
        rc = add_call_id(run, p->statement[i], values, &count, &has_id, e);
        if (rc == 0) {
            const struct command_sql all = {.parameters = count,
                                            .parameter = cursor_of(values->data, values->len)};
            struct sql_bind given = sql_bind_of(&all);

            run_cut_result(run, at);
            rc = step_kept(run, p->statement[i], &given, e);
        }
    }
    if (rc == 0 && run->result->len == at) {
        result_put_empty(run->result, run_elapsed_ns(run));
    }
    return rc;
}

/* The values of the arguments in brackets, as parameters. */
static int read_arguments(struct run *run, const struct call_statement *call, struct sql_bind *given,
                          struct buf *values, uint32_t *ret_count, struct error *e)
{
    struct sql *s = run->s;
    sqlite3_stmt *statement = NULL;
    struct cursor names[PROCEDURES_PARAMETERS_MAX] = {{.p = NULL}};

    if (strspn(call->arguments, " \t\r\n") >= call->arguments_len) {
        return 0;
    }
    char *text = call_statement_select(call, sql_can(s, ABILITY_NAMED_ARGUMENTS) ? names : NULL);
    if (text == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    sql_trust(s, false);
    int rc = sqlite3_prepare_v2(s->db, text, -1, &statement, NULL);
    free(text);
    rc = rc != SQLITE_OK ? run_fail_sqlite(run, rc, e) : run_statement_bind(run, given, statement, e);
    if (rc == 0) {
        int step = sql_step(s, statement);

        *ret_count = step == SQLITE_ROW ? (uint32_t)sqlite3_column_count(statement) : 0;
        for (int i = 0; i < (int)*ret_count; i++) {
            const struct cursor *name =
                i < PROCEDURES_PARAMETERS_MAX && names[i].p != NULL ? &names[i] : NULL;
            struct value v;

            if (!sql_bind_column(statement, i, &v)) {
                step = SQLITE_NOMEM;
            }
            command_put_parameter(values, name != NULL ? (const char *)name->p : "",
                                  name != NULL ? cursor_left(name) : 0, &v);
        }
        rc = step == SQLITE_ROW || step == SQLITE_DONE ? buf_check(values, "the arguments of a call", e)
                                                       : run_fail_sqlite(run, step, e);
        budget_ended(s->budget, statement);
    }
    sqlite3_finalize(statement);
    sql_trust(s, true);
    return rc;
}

/* Makes the store that has this procedure, or its additions, if there is one. */
static int make_store(struct run *run, const struct call_statement *call, struct error *e)
{
    const struct command_sql nothing = {.parameters = 0};
    struct sql_bind given = sql_bind_of(&nothing);
    size_t at = run->result->len;
    struct stores_procedure one;

    if (run->t == NULL || !stores_find_by_rules(call->name, call->name_len, run->s->rules, &one)) {
        return run_fail_with(run, e);
    }
    struct stores_text tables = procedures_lack(run->s->procedures, &one);
    char *sql = strndup(tables.p, tables.n);
    if (sql == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the SQL of a store");
    }
    char names[2][STORES_NAME_MAX];
    stores_ends(&one, names);
    const uint32_t all = RIGHT_ALL;
    run_rights_allow_own(run->s, stores_owns(names[0]));
    authorizer_guard(run->s->authorizer, run->rights != NULL ? &all : NULL);
    int rc = run->run_text(run, cursor_of(sql, tables.n), &given, e);
    run_rights_guard_command(run);
    run_rights_allow_own(run->s, false);
    free(sql);
    if (rc == RUN_FAILED) {
        char text[300];

        snprintf(text, sizeof text, "conflict: the store of %.*s cannot be made: %s", (int)call->name_len,
                 call->name, run->why);
        rc = run_fail(run, e, "%s", text);
    }
    run_cut_result(run, at);
    return rc;
}

/* RUN_FAILED: there is none, or its parameters are wrong. */
static int find_procedure(struct run *run, const struct call_statement *call,
                          struct procedure **ret_procedure, struct error *e)
{
    struct procedures *all = run->s->procedures;
    int rc = procedures_find(all, call->name, call->name_len, ret_procedure, e);

    if (rc == Q_NOT_FOUND) {
        rc = make_store(run, call, e);
        rc = rc == 0 ? procedures_find(all, call->name, call->name_len, ret_procedure, e) : rc;
    }
    return rc == Q_NOT_FOUND || rc == Q_SQL ? run_fail_with(run, e) : rc;
}

/* EXPLAIN CALL: only compiles it. */
static int compile_all(struct run *run, struct procedure *p, struct error *e)
{
    int rc = 0;

    for (unsigned before = UINT32_MAX; rc == 0 && p->statements != before;) {
        before = p->statements;
        rc = run_call_compile_next(run, p, e);
    }
    return rc == 0 && sql_can(run->s, ABILITY_BODY_CHECKS) && procedures_check_parameters(p, e)
               ? run_fail_with(run, e)
               : rc;
}

/* A rule that was added with these VALUES is tried, and that is taken back. */
static int try_rule(struct run *run, const struct buf *values, struct error *e)
{
    const struct command_sql nothing = {.parameters = 0};
    struct sql_bind given = sql_bind_of(&nothing);
    size_t at = run->result->len;
    char *sql = retention_trial(cursor_of(values->data, values->len), run->s->rules);

    if (sql == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a rule");
    }
    int rc = transaction_save(run->t, e) != 0 ? (int)e->code
                                              : run->run_text(run, cursor_of(sql, strlen(sql)), &given, e);
    sqlite3_free(sql);
    if (rc == 0) {
        rc = run_check_foreign_keys(run, e);
    }
    if (rc > 0 || transaction_lost(run->t)) {
        return rc;
    }
    run_cut_result(run, at);
    return transaction_undo(run->t, e) != 0 ? (int)e->code : rc;
}

static int call_procedure(struct run *run, const struct call_statement *call, struct sql_bind *given,
                          struct error *e)
{
    struct buf arguments = {.max = SIZE_MAX}, values = {.max = SIZE_MAX};
    struct procedure *p;
    uint32_t count = given->given.parameters;

    int rc = find_procedure(run, call, &p, e);
    if (rc != 0) {
        return rc;
    }
    bool owns = stores_owns(p->tables[0]);
    if (call->explains) {
        run_rights_allow_own(run->s, owns);
        run_rights_guard_body(run, p);
        rc = compile_all(run, p, e);
        run_rights_guard_command(run);
        run_rights_allow_own(run->s, false);
        result_put_empty(run->result, run_elapsed_ns(run));
        if (rc != 0 || call->arguments == NULL) {
            return rc;
        }
    }
    if (call->arguments != NULL) {
        count = 0;
        rc = read_arguments(run, call, given, &arguments, &count, e);
    }
    if (rc == 0) {
        struct cursor from =
            call->arguments != NULL ? cursor_of(arguments.data, arguments.len) : given->given.parameter;
        rc = procedures_arguments(p, from, count, &values, &count, e);
        rc = rc == Q_INVALID ? run_fail_with(run, e) : rc;
    }
    if (rc == 0 && !call->explains) {
        const struct procedure *outer = run->called;

        run->called = p;
        run_rights_allow_own(run->s, owns);
        run_rights_guard_body(run, p);
        rc = step_procedure(run, p, &values, count, e);
        run_rights_guard_command(run);
        run_rights_allow_own(run->s, false);
        run->called = outer;
        if (rc == 0 && run->t != NULL && stores_adds_rule(call->name, call->name_len)) {
            rc = try_rule(run, &values, e);
        }
    }
    buf_close(&arguments);
    buf_close(&values);
    return rc;
}

/* Whether it is a procedure that writes tables of the store's own: for a reader those are reserved. */
static bool writes_own(const struct call_statement *call)
{
    char names[2][STORES_NAME_MAX];
    struct stores_procedure one;

    if (!stores_find(call->name, call->name_len, &one) || one.reads) {
        return false;
    }
    stores_ends(&one, names);
    return stores_owns(names[0]);
}

/* As after a trigger, last_insert_rowid() and changes() are after a call what they were before it. Not after
 * a rule's procedure: the leader counts its rows with changes(). */
static int call_keeping_counters(struct run *run, const struct call_statement *call, struct sql_bind *given,
                                 struct error *e)
{
    if (run->t == NULL || !sql_can(run->s, ABILITY_CALL_KEEPS_COUNTERS) ||
        retention_has_procedure(call->name, call->name_len)) {
        return call_procedure(run, call, given, e);
    }
    struct command_counters before = determinism_counters(run->s->determinism);
    int rc = call_procedure(run, call, given, e);
    if (rc > 0 || transaction_lost(run->t)) {
        return rc;
    }
    int code = determinism_restore_counters(run->s->determinism, &before);
    return code == SQLITE_OK ? rc : run_fail_sqlite(run, code, e);
}

int run_call(struct run *run, const struct call_statement *call, struct sql_bind *given, struct error *e)
{
    bool before = run->may_only_read;
    int rc = run_rights_check_call(run, call, e);

    if (run->t != NULL && run->result->max > STORE_CALL_RESULT_MAX) {
        run->result->max = STORE_CALL_RESULT_MAX; /* until the command ends */
    }
    if (rc == 0) {
        rc = call_keeping_counters(run, call, given, e);
        rc = rc == RUN_FAILED && run->t == NULL && writes_own(call) ? run_refuse_write(run, e) : rc;
    }
    run->may_only_read = before;
    return rc;
}
