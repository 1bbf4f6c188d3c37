#include "http/sql/pragma.h"

#include "storage/statement/sql_text.h"

static const struct {
    const char *name;
    bool also_read;
} pragmas[] = {
    {"journal_mode", false}, {"wal_autocheckpoint", false}, {"wal_checkpoint", true},
    {"synchronous", false},  {"query_only", false},
};

/* True if STATEMENT is a disallowed PRAGMA. */
static bool is_disallowed(struct sql_text statement)
{
    struct sql_pragma p;
    bool is_pragma = sql_text_pragma(statement, &p);

    for (unsigned i = 0; is_pragma && i < sizeof pragmas / sizeof pragmas[0]; i++) {
        if (text_is(p.name, pragmas[i].name)) {
            return pragmas[i].also_read || p.opens != 0;
        }
    }
    return false;
}

bool pragma_disallowed(const char *sql, size_t n)
{
    struct sql_text script = sql_text_of(sql, n), statement;
    bool may = text_holds(cursor_of(sql, n), "pragma"), found = false;

    while (may && !found && sql_text_next(&script, &statement)) {
        found = is_disallowed(statement);
    }
    return found;
}

bool pragma_disallowed_in(const struct command *command)
{
    struct cursor next = command->statement;

    for (uint32_t i = 0; i < command->statements; i++) {
        struct cursor sql = command_statement(&next).sql;
        if (pragma_disallowed((const char *)sql.p, cursor_left(&sql))) {
            return true;
        }
    }
    return false;
}
