#include "storage/execute/uninterruptible.h"

#include <string.h>

#include "storage/statement/program.h"
#include "storage/statement/sql_values.h"

enum {
    NAME_PAIRS_MAX = 8 * 1024 * 1024, /* SQLite compares this many names of parameters in about 50 ms */
    SHORT_TEXT_BYTES = 4096,          /* it has too few names to matter */
};

/* ?NUMBER counts as a name. */
static uint64_t count_name_pairs(struct cursor string)
{
    uint64_t names = 0, pairs = 0;

    for (struct sql_parameter p; sql_values_next_parameter(&string, &p);) {
        names = p.follows_semicolon ? 0 : names;
        pairs += cursor_left(&p.name) > 1 ? names++ : 0;
    }
    return pairs;
}

bool uninterruptible_compile(const struct command *command)
{
    struct cursor next = command->statement;
    uint64_t pairs = 0;

    for (uint32_t i = 0; i < command->statements && pairs <= NAME_PAIRS_MAX; i++) {
        const struct cursor text = command_statement(&next).sql;

        pairs += cursor_left(&text) > SHORT_TEXT_BYTES ? count_name_pairs(text) : 0;
    }
    return pairs > NAME_PAIRS_MAX;
}

bool uninterruptible_step(sqlite3_stmt *statement)
{
    const char *sql = sqlite3_sql(statement);

    if (sqlite3_stmt_isexplain(statement)) {
        return false;
    }
    struct program p = program_open(sqlite3_db_handle(statement), cursor_of(sql, strlen(sql)));
    while (program_next(&p) && !program_is(&p, "vfilter")) {
    }
    return program_close(&p) != SQLITE_DONE;
}
