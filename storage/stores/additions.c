#include "storage/stores/additions.h"

#include <stdio.h>
#include <string.h>

#include "storage/statement/token.h"

/* Finds the next CREATE TABLE between AT and END, and moves AT behind it. Its third word is the name. */
static bool next_table(const char **at, const char *end, struct token_statement *ret_table)
{
    while (token_next_statement(at, end, ret_table)) {
        if (token_is(&ret_table->word[0], "create") && token_is(&ret_table->word[1], "table")) {
            return true;
        }
    }
    return false;
}

void additions_last_table(struct stores_text additions, char ret_name[STORES_NAME_MAX])
{
    struct token_statement table;

    ret_name[0] = '\0';
    for (const char *at = additions.p; at != NULL && next_table(&at, additions.p + additions.n, &table);) {
        snprintf(ret_name, STORES_NAME_MAX, "%.*s", (int)table.word[2].n, table.word[2].p);
    }
}

static void put_text(struct buf *sql, const char *text)
{
    buf_put_bytes(sql, text, strlen(text));
}

/* NAME AS (SELECT NULL AS COLUMN, ... WHERE 0) */
static void put_empty_table(const struct token_statement *table, struct buf *sql)
{
    const char *at = table->word[3].p, *before = " AS (SELECT NULL AS ";
    bool begins_column = false;
    unsigned depth = 0;
    struct token t;

    buf_put_bytes(sql, table->word[2].p, table->word[2].n);
    while (token_next(&at, table->to, &t)) {
        if (begins_column && !token_is_one_of(&t, "check constraint foreign primary unique")) {
            put_text(sql, before);
            buf_put_bytes(sql, t.p, t.n);
            before = ", NULL AS ";
        }
        depth += token_is_byte(&t, '(');
        depth -= token_is_byte(&t, ')');
        begins_column = depth == 1 && (token_is_byte(&t, '(') || token_is_byte(&t, ','));
    }
    put_text(sql, " WHERE 0)");
}

void additions_put_as_empty(struct stores_text additions, struct stores_text body, struct buf *sql)
{
    struct token_statement statement, table;

    for (const char *next = body.p; token_next_statement(&next, body.p + body.n, &statement);) {
        bool has_with = token_is(&statement.word[0], "with");
        bool is_recursive = has_with && token_is(&statement.word[1], "recursive");
        const char *rest = statement.word[has_with + is_recursive].p, *before = "WITH RECURSIVE ";

        for (const char *at = additions.p; next_table(&at, additions.p + additions.n, &table);
             before = ", ") {
            put_text(sql, before);
            put_empty_table(&table, sql);
        }
        put_text(sql, has_with ? ", " : " ");
        buf_put_bytes(sql, rest, (size_t)(statement.to - rest));
    }
}
