/* Which tables an SQL command reads: sql_tables() of sql.h. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "storage/execute/bounded.h"
#include "storage/execute/sql.h"
#include "storage/sql/expansion.h"

enum { COMPILE_NS = 1000 * 1000000 }; /* what takes longer may read anything */

/* Compiles the statements of SQL, which has a NUL behind its end: the authorizer tells of their tables.
 * Virtual ones keep their rows elsewhere. */
static void compile_all(struct sql *s, const char *sql, const char *end, struct touched_tables *tables)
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

static void call_tables(struct sql *s, const struct token_statement *statement, struct touched_tables *tables)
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
            compile_all(s, body, body + strlen(body), tables);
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
            call_tables(s, &first, tables);
            tables->any = tables->any || token_next_statement(&at, sql + n, &first);
        } else {
            compile_all(s, sql, sql + n, tables);
        }
        free(sql);
    }
    s->authorizer->reads = NULL;
    s->deadline_ns = 0;
}
