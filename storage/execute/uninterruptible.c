#include "storage/execute/uninterruptible.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/token.h"

enum {
    NAME_PAIRS_MAX = 8 * 1024 * 1024, /* SQLite compares this many names of parameters in about 50 ms */
    SHORT_TEXT_BYTES = 4096,          /* it has too few names to matter */
};

/* True for :NAME and its like, and for ?NUMBER. END is the end of the text. */
static bool is_named_parameter(const struct token *t, const char *end)
{
    if (token_is_byte(t, '?')) {
        return t->p + 1 < end && t->p[1] >= '0' && t->p[1] <= '9';
    }
    return t->kind == TOKEN_OTHER && t->n > 1;
}

static uint64_t count_name_pairs(struct cursor string)
{
    const char *at = (const char *)string.p, *end = at + cursor_left(&string);
    uint64_t names = 0, pairs = 0;
    struct token t;

    while (token_next(&at, end, &t)) {
        if (token_is_byte(&t, ';')) {
            names = 0;
        } else if (is_named_parameter(&t, end)) {
            pairs += names++;
        }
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
    char *text = NULL;
    sqlite3_stmt *explain = NULL;
    int rc = sqlite3_stmt_isexplain(statement) ? SQLITE_DONE : SQLITE_NOMEM;

    if (rc != SQLITE_DONE && asprintf(&text, "EXPLAIN %s", sqlite3_sql(statement)) > 0) {
        rc = sqlite3_prepare_v2(sqlite3_db_handle(statement), text, -1, &explain, NULL);
        free(text);
    }
    while (explain != NULL && (rc = sqlite3_step(explain)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(explain, 1);

        if (name == NULL || strcmp(name, "VFilter") == 0) {
            break;
        }
    }
    sqlite3_finalize(explain);
    return rc != SQLITE_DONE;
}
