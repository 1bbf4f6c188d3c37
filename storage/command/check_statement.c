#include "storage/command/check_statement.h"

#include "storage/command/token.h"

bool check_statement_is(struct cursor sql)
{
    const char *p = (const char *)sql.p, *end = (const char *)sql.end;
    struct token_statement first, second;

    if (!token_first_is(p, end, "pragma") || !token_next_statement(&p, end, &first) || first.words < 2 ||
        token_next_statement(&p, end, &second)) {
        return false;
    }
    bool has_schema = first.words >= 4 && token_is_byte(&first.word[2], '.');
    const struct token name = token_unquoted(first.word[has_schema ? 3 : 1]);

    return token_is_one_of(&name, "foreign_key_check integrity_check quick_check");
}

bool check_statement_is_all(const struct command *command)
{
    struct cursor next = command->statement;
    bool all = command_is_sql(command->op) && command->statements > 0;

    for (uint32_t i = 0; all && i < command->statements; i++) {
        all = check_statement_is(command_statement(&next).sql);
    }
    return all;
}
