#include "storage/integrity/findings.h"

#include <string.h>

#include "storage/sqlite/statement.h"

struct visit {
    sqlite3 *db;
    findings_judge judge;
    void *ctx;
    bool began, is_clean; /* of the last check */
};

bool findings_is_expression_error(int code)
{
    return code == Q_SQL || code == Q_TOO_BIG;
}

static bool is_about_constraint(const char *line)
{
    return sqlite3_strglob("[A-Z]* value in *", line) == 0 ||
           sqlite3_strglob("non-[A-Z]* value in *", line) == 0;
}

static int run_check(struct visit *v, const char *pragma, struct error *e)
{
    sqlite3_stmt *lines = NULL;
    int rv = statement_new(v->db, pragma, &lines, e);

    v->began = rv == 0;
    while (statement_next(lines, "checking the structure", &rv, e)) {
        const char *line = (const char *)sqlite3_column_text(lines, 0);

        v->is_clean = line != NULL && strcmp(line, "ok") == 0;
        if (line == NULL) {
            rv = error_set(e, Q_NOMEM, "out of memory for a check");
        } else if (!v->is_clean && !is_about_constraint(line)) {
            rv = v->judge(v->ctx, line, e);
        }
    }
    sqlite3_finalize(lines);
    return rv;
}

static int check_each_table(struct visit *v, struct error *e)
{
    static const char sql[] =
        "SELECT 'PRAGMA integrity_check(' || quote(name) || ')' FROM sqlite_schema WHERE type = 'table'";
    sqlite3_stmt *pragmas = NULL;
    int rv = statement_new(v->db, sql, &pragmas, e);

    while (statement_next(pragmas, "listing the tables", &rv, e)) {
        const char *pragma = (const char *)sqlite3_column_text(pragmas, 0);

        rv = pragma != NULL ? run_check(v, pragma, e) : error_set(e, Q_NOMEM, "out of memory for a check");
        rv = findings_is_expression_error(rv) ? 0 : rv;
    }
    sqlite3_finalize(pragmas);
    return rv;
}

static int check_database(struct visit *v, struct error *e)
{
    /* The limit keeps the report about a badly damaged file small. */
    int rv = run_check(v, "PRAGMA integrity_check(1)", e);

    if (rv == 0 && !v->is_clean) {
        rv = run_check(v, "PRAGMA integrity_check(2000000000)", e);
    }
    /* SQLite checks the structure of the whole file before it computes the first expression. */
    return findings_is_expression_error(rv) && v->began ? check_each_table(v, e) : rv;
}

int findings_visit(sqlite3 *db, findings_judge judge, void *ctx, struct error *e)
{
    struct visit v = {.db = db, .judge = judge, .ctx = ctx};
    int rv = statement_once(db, "PRAGMA ignore_check_constraints = ON", e);

    if (rv == 0) {
        rv = check_database(&v, e);
    }
    (void)statement_once(db, "PRAGMA ignore_check_constraints = OFF",
                         NULL); /* acts even if it is interrupted */
    return rv;
}
