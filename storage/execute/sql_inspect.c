#include "storage/execute/sql_inspect.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "storage/execute/bounded.h"
#include "storage/execute/run_call.h"
#include "storage/execute/run_rights.h"
#include "storage/execute/run_statement.h"
#include "storage/sql/expansion.h"

/* A command that takes longer to compile counts as a write, which is tried first; or as a read of any table.
 */
enum { COMPILE_NS = 1000 * 1000000 };

/* ---- permissions, and whether it writes ---- */

/* Whether CALL can run on this reader: its procedure is here and only reads. */
static bool call_reads(struct sql *s, const struct token_statement *statement, const struct rights *rights)
{
    struct run run = {.s = s, .rights = rights};
    struct call_statement call;
    struct procedure *p = NULL;
    struct error e;
    bool reads = call_statement_read(statement, &call) &&
                 procedures_find(s->procedures, call.name, call.name_len, &p, &e) == 0;

    if (reads) {
        run_rights_guard_body(&run, p);
    }
    for (unsigned i = 0;
         reads && (i < p->statements || (run_call_compile_next(&run, p, &e) == 0 && i < p->statements));
         i++) {
        reads = run_statement_reads(p->statement[i]);
    }
    authorizer_guard(s->authorizer, NULL);
    reads = reads && p->statements > 0 && run.why == NULL;
    free(run.why);
    return reads;
}

static bool permits_call(struct run *run, const struct token_statement *statement)
{
    struct call_statement call;
    struct error e;

    run->may_only_read = false;
    return call_statement_read(statement, &call) && run_rights_check_call(run, &call, &e) == 0 &&
           (!run->may_only_read || call_reads(run->s, statement, run->rights));
}

/* Whether the sender of the command may do all that TEXT does, which has a NUL behind its end; or, if READS,
 * whether it only reads. */
static bool judge_all(struct run *run, struct cursor text, bool reads)
{
    const char *end = (const char *)text.end;
    bool good = true;

    while (good && cursor_left(&text) > 0) {
        sqlite3_stmt *compiled = NULL;
        struct token_statement first;
        const char *at = (const char *)text.p;

        if (token_first_is(at, end, "call explain") && token_next_statement(&at, end, &first) &&
            call_statement_is(&first)) {
            good = reads ? call_reads(run->s, &first, run->rights) : permits_call(run, &first);
            text.p = (const uint8_t *)at;
            if (!reads) {
                run_rights_guard_command(run);
            }
            continue;
        }
        if (expansion_check(run->s->db, (const char *)text.p, end, sql_can(run->s, ABILITY_DEPTH_LIMIT),
                            NULL)) {
            return reads; /* a reader refuses it */
        }
        good = run_statement_compile(run, &text, &compiled) == SQLITE_OK &&
               (!reads || compiled == NULL || run_statement_reads(compiled));
        sqlite3_finalize(compiled);
    }
    return good;
}

/* The same of all strings of COMMAND. */
static bool judge_command(struct run *run, const struct command *command, bool reads)
{
    struct cursor next = command->statement;
    bool good = true;

    for (uint32_t i = 0; i < command->statements && good; i++) {
        struct cursor text = command_statement(&next).sql;
        size_t n = cursor_left(&text);

        if (command_check_text(&text, NULL) != 0) {
            good = reads; /* it fails, and writes nothing */
            continue;
        }
        char *sql = n < INT_MAX ? strndup((const char *)text.p, n) : NULL;
        good = sql != NULL && judge_all(run, cursor_of(sql, n), reads);
        free(sql);
    }
    authorizer_reason(run->s->authorizer); /* forgotten: it must not explain another statement */
    return good;
}

bool sql_permits(struct sql *s, const struct command *command)
{
    struct run run = {.s = s, .op = command->op, .rights = run_rights_of(command)};

    if (run.rights == NULL || (run.rights->bits & RIGHT_ALL) != 0) {
        return true;
    }
    run_rights_guard_command(&run);
    sql_trust(s, false);
    bool permits = judge_command(&run, command, false);
    authorizer_guard(s->authorizer, NULL);
    sql_trust(s, true);
    free(run.why);
    return permits;
}

bool sql_only_reads(struct sql *s, const struct command *command)
{
    struct run run = {.s = s, .rights = run_rights_of(command)};

    s->deadline_ns = store_now_ns(s->config) + COMPILE_NS;
    bool reads = judge_command(&run, command, true);
    s->deadline_ns = 0;
    return reads;
}

/* ---- tables ---- */

/* Compiles the statements of SQL, which has a NUL behind its end: the authorizer tells of their tables.
 * Virtual ones keep their rows elsewhere. */
static void add_tables(struct sql *s, const char *sql, const char *end, struct touched_tables *tables)
{
    while (sql < end && !tables->any) {
        sqlite3_stmt *statement = NULL;

        int rc = expansion_check(s->db, sql, end, true, NULL) != 0
                     ? SQLITE_TOOBIG
                     : sqlite3_prepare_v2(s->db, sql, (int)(end - sql) + 1, &statement, &sql);

        if (rc != SQLITE_OK) { /* an ordinary error stays until the schema is another one */
            tables->any = tables->any || rc != SQLITE_ERROR;
            break;
        }
        tables->any = tables->any || (statement != NULL && bounded_not_by_time(statement));
        sqlite3_finalize(statement);
    }
    authorizer_reason(s->authorizer); /* forgotten: it must not explain another failure */
}

static void add_tables_of_call(struct sql *s, const struct token_statement *statement,
                               struct touched_tables *tables)
{
    struct call_statement call;
    struct procedure *p = NULL;
    struct error e;

    touched_add_table(tables, PROCEDURES_TABLE);
    if (call_statement_read(statement, &call) &&
        procedures_find(s->procedures, call.name, call.name_len, &p, &e) == 0) {
        char *body = strndup(p->body, (size_t)(p->body_end - p->body));

        tables->any = tables->any || body == NULL || call.arguments_len > 0;
        if (body != NULL) {
            add_tables(s, body, body + strlen(body), tables);
        }
        free(body);
    }
}

void sql_tables(struct sql *s, const struct command *command, struct touched_tables *tables)
{
    struct cursor next = command->statement;

    s->deadline_ns = store_now_ns(s->config) + COMPILE_NS;
    s->authorizer->reads = tables;
    for (uint32_t i = 0; i < command->statements && !tables->any; i++) {
        struct cursor text = command_statement(&next).sql;
        size_t n = cursor_left(&text);
        char *sql = n < INT_MAX ? strndup((const char *)text.p, n) : NULL;
        const char *at = sql;
        struct token_statement first;

        if (sql == NULL) {
            tables->any = true;
        } else if (token_next_statement(&at, sql + n, &first) && call_statement_is(&first)) {
            add_tables_of_call(s, &first, tables);
            tables->any = tables->any || token_next_statement(&at, sql + n, &first);
        } else {
            add_tables(s, sql, sql + n, tables);
        }
        free(sql);
    }
    s->authorizer->reads = NULL;
    s->deadline_ns = 0;
}
