#include "storage/command/check_statement.h"

#include "storage/statement/sql_text.h"

bool check_statement_is(struct cursor sql)
{
    struct sql_text script = sql_text_in(sql), s;
    struct sql_pragma p;

    return sql_text_pragma(script, &p) &&
           text_is_one_of(p.name, "foreign_key_check integrity_check quick_check") &&
           sql_text_next(&script, &s) && !sql_text_next(&script, &s);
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
