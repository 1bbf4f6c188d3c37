#include "storage/command/syntax.h"

#include <sqlite3.h>
#include <string.h>

#include "base/object.h"
#include "storage/command/command.h"
#include "storage/command/statement_error.h"
#include "storage/sqlite/pristine.h"
#include "storage/statement/sql_text.h"

/* Some PRAGMAs act when they are compiled. */
static int deny_pragmas(UNUSED void *ctx, int action, UNUSED const char *a, UNUSED const char *b,
                        UNUSED const char *c, UNUSED const char *d)
{
    return action == SQLITE_PRAGMA ? SQLITE_DENY : SQLITE_OK;
}

/* Other errors are about the schema, which is empty in this database. */
static bool is_about_grammar(const char *why)
{
    struct error e;

    statement_error_of(&e, why);
    return error_reason(&e) == REASON_SYNTAX;
}

static int check_statement(sqlite3 *db, struct sql_text s, struct error *e)
{
    sqlite3_stmt *statement = NULL;
    int rc = sqlite3_prepare_v2(db, s.at, (int)(s.end - s.at), &statement, NULL);

    sqlite3_finalize(statement);
    if (rc == SQLITE_NOMEM) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    return rc == SQLITE_ERROR && is_about_grammar(sqlite3_errmsg(db))
               ? statement_error_of(e, sqlite3_errmsg(db))
               : 0;
}

int syntax_check(const char *sql, size_t n, struct error *e)
{
    struct cursor text = cursor_of(sql, n);
    struct sql_text script = sql_text_in(text), statement;
    sqlite3 *db = NULL;
    int rv = command_check_text(&text, e);

    if (rv == 0 && pristine_open(":memory:", SQLITE_OPEN_READWRITE, NULL, &db) != SQLITE_OK) {
        rv = error_set(e, Q_NOMEM, "out of memory");
    }
    if (rv == 0) {
        sqlite3_set_authorizer(db, deny_pragmas, NULL);
    }
    while (rv == 0 && sql_text_next(&script, &statement)) {
        rv = check_statement(db, statement, e);
    }
    sqlite3_close(db);
    return rv;
}
