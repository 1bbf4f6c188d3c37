#include "storage/command/vacuum_statement.h"

#include "storage/command/rights.h"
#include "storage/statement/sql_text.h"

bool vacuum_statement_is(struct cursor sql)
{
    const struct sql_text text = sql_text_frozen(sql.p, sql.end);

    return sql_text_is(text, VERB_VACUUM) && sql_text_is_bare(text);
}

/* True if VACUUM is one of several statements that may run in pieces: they are not a transaction, have no
 * idempotency key, and the VACUUM does not separate a PRAGMA, which lasts until the end of its request, from
 * later statements. */
static bool is_among_separable(const struct command *command)
{
    struct cursor next = command->statement;
    bool found = false, sets = false, cut = false;

    /* This may run on the event loop, and there may be hundreds of thousands of statements. */
    for (uint32_t i = 0; i < command->statements && !found; i++) {
        found = vacuum_statement_is(command_statement(&next).sql);
    }
    next = command->statement;
    for (uint32_t i = 0; i < command->statements && found; i++) {
        struct cursor sql = command_statement(&next).sql;
        enum verb verb = sql_text_verb(sql_text_in(sql));
        bool vacuum = vacuum_statement_is(sql);

        if ((verb & VERBS_CONTROL) != 0 || (cut && !vacuum)) {
            return false;
        }
        sets = sets || verb == VERB_PRAGMA;
        cut = cut || (sets && vacuum);
    }
    return found && (command->flags & (COMMAND_TRANSACTION | COMMAND_KEYED)) == 0;
}

static bool may_write(const struct command *command)
{
    return (command->flags & COMMAND_RIGHTS) == 0 ||
           (command->rights.bits & (RIGHT_ALL | RIGHT_EXECUTE)) != 0;
}

bool vacuum_statement_works(const struct command *command)
{
    struct cursor only = command->statement;

    if ((command->op != COMMAND_SQL_EXECUTE && command->op != COMMAND_SQL_REQUEST) || !may_write(command)) {
        return false;
    }
    return command->statements == 1 ? vacuum_statement_is(command_statement(&only).sql)
                                    : is_among_separable(command);
}
