#include "http/sql/pragma.h"

#include "storage/command/token.h"

static const struct {
    const char *name;
    bool also_read;
} pragmas[] = {
    {"journal_mode", false}, {"wal_autocheckpoint", false}, {"wal_checkpoint", true},
    {"synchronous", false},  {"query_only", false},
};

/* True if S is a disallowed PRAGMA. S has the form PRAGMA [SCHEMA.]NAME, optionally with a value. */
static bool is_disallowed(const struct token_statement *s)
{
    unsigned at = token_is_byte(&s->word[2], '.') ? 3 : 1;
    bool sets = token_is_byte(&s->word[at + 1], '=') || token_is_byte(&s->word[at + 1], '(');

    for (unsigned i = 0; token_is(&s->word[0], "pragma") && i < sizeof pragmas / sizeof pragmas[0]; i++) {
        if (token_names(&s->word[at], pragmas[i].name)) {
            return pragmas[i].also_read || sets;
        }
    }
    return false;
}

bool pragma_disallowed(const char *sql, size_t n)
{
    const char *at = sql;
    struct token_statement statement;
    bool may = token_holds(sql, n, "pragma"), found = false;

    while (may && !found && token_next_statement(&at, sql + n, &statement)) {
        found = is_disallowed(&statement);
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
