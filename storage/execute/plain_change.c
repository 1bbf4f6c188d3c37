#include "storage/execute/plain_change.h"

#include <string.h>

#include "storage/command/token.h"
#include "storage/sqlite/statement.h"

enum { CURSORS_MAX = 16 };

/* The columns of EXPLAIN. */
enum { OPCODE = 1, P1, P2 };

struct program {
    sqlite3 *db;
    sqlite3_stmt *explain;
    int roots[CURSORS_MAX]; /* by cursor; 0 if it is on no table of a client */
    bool is_in_loop, has_loop;
    int loop_cursor;
};

static bool is_one_of(const char *opcode, const char *opcodes)
{
    return token_is_one_of(&(struct token){.kind = TOKEN_WORD, .p = opcode, .n = strlen(opcode)}, opcodes);
}

/* The names of SQLite's own tables are reserved, and their size follows that of the schema. */
static bool is_of_client(sqlite3 *db, int root)
{
    char *sql = sqlite3_mprintf("SELECT count(*) FROM main.sqlite_schema WHERE rootpage = %d AND "
                                "substr(name, 1, 7) = 'sqlite_' AND type = 'table'",
                                root);
    int64_t own = 0;
    struct error ignored;
    bool is_own = root == 1 || (sql != NULL && statement_ask(db, sql, NULL, &own, &ignored) == 0 && own > 0);

    sqlite3_free(sql);
    return !is_own;
}

static bool add_to_loop(struct program *r, const char *opcode)
{
    if (is_one_of(opcode, "next column")) {
        r->is_in_loop = !is_one_of(opcode, "next");
        return sqlite3_column_int(r->explain, P1) == r->loop_cursor;
    }
    return is_one_of(opcode, "rowid realaffinity null makerecord sorterinsert insert idxinsert");
}

static bool add_opcode(struct program *r, const char *opcode)
{
    int cursor = sqlite3_column_int(r->explain, P1);
    bool is_known_cursor = cursor >= 0 && cursor < CURSORS_MAX;

    if (r->is_in_loop) {
        return add_to_loop(r, opcode);
    }
    if (is_one_of(opcode, "openread openwrite reopenidx") && is_known_cursor) {
        r->roots[cursor] = sqlite3_column_int(r->explain, P2);
        return true;
    }
    if (is_one_of(opcode, "rewind") && is_known_cursor) {
        if (r->roots[cursor] == 0 || !is_of_client(r->db, r->roots[cursor])) {
            return true;
        }
        r->is_in_loop = !r->has_loop;
        r->has_loop = true;
        r->loop_cursor = cursor;
        return r->is_in_loop;
    }
    return opcode[0] != 'V' &&
           !is_one_of(opcode, "openread openwrite rewind last program fkcounter fkifzero sqlexec clear");
}

static bool read_program(struct program *r, struct authorizer *authorizer, const struct token_statement *s)
{
    char *text = sqlite3_mprintf("EXPLAIN %.*s", (int)(s->to - s->from), s->from);

    authorizer_trust(authorizer, false);
    bool is_plain = text != NULL && sqlite3_prepare_v2(r->db, text, -1, &r->explain, NULL) == SQLITE_OK &&
                    r->explain != NULL;
    authorizer_trust(authorizer, true);
    authorizer_take_reason(authorizer);
    int rc = SQLITE_ROW;
    while (is_plain && (rc = sqlite3_step(r->explain)) == SQLITE_ROW) {
        const char *opcode = (const char *)sqlite3_column_text(r->explain, OPCODE);

        is_plain = opcode != NULL && add_opcode(r, opcode);
    }
    sqlite3_finalize(r->explain);
    sqlite3_free(text);
    return is_plain && rc == SQLITE_DONE && !r->is_in_loop;
}

static bool is_of_known_kind(const struct token_statement *s)
{
    const char *at = s->from;
    struct token word;
    bool drops_column = false;

    if (s->words < 3 || s->to - s->from > INT16_MAX) {
        return false;
    }
    if (token_is(&s->word[0], "create")) {
        return token_is(&s->word[token_is(&s->word[1], "unique") ? 2 : 1], "index");
    }
    while (token_is(&s->word[0], "alter") && token_next(&at, s->to, &word)) {
        drops_column = drops_column || token_is(&word, "drop");
    }
    return drops_column || token_is(&s->word[0], "drop");
}

/* Returns false unless COMMAND is one statement without parameters. */
static bool find_only_statement(const struct command *command, struct token_statement *ret_statement)
{
    struct cursor first = command->statement;
    struct token_statement more;

    if (command->statements != 1) {
        return false;
    }
    const struct command_sql string = command_statement(&first);
    const char *at = (const char *)string.sql.p, *end = (const char *)string.sql.end;
    return string.parameters == 0 && token_next_statement(&at, end, ret_statement) &&
           !token_next_statement(&at, end, &more);
}

bool plain_change_is(sqlite3 *db, struct authorizer *authorizer, const struct command *command)
{
    struct program r = {.db = db};
    struct token_statement s;

    return command_is_sql(command->op) && find_only_statement(command, &s) && is_of_known_kind(&s) &&
           read_program(&r, authorizer, &s);
}
