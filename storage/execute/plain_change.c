#include "storage/execute/plain_change.h"

#include "storage/sqlite/statement.h"
#include "storage/statement/program.h"
#include "storage/statement/sql_text.h"

enum { CURSORS_MAX = 16 };

struct pass {
    sqlite3 *db;
    int roots[CURSORS_MAX]; /* by cursor; 0 if it is on no table of a client */
    bool is_in_loop, has_loop;
    int loop_cursor;
};

/* The names of SQLite's own tables are reserved, and their size follows that of the schema. */
static bool is_of_client(sqlite3 *db, int root)
{
    char *sql = sqlite3_mprintf("SELECT count(*) FROM main.sqlite_schema WHERE rootpage = %d AND "
                                "substr(name, 1, 7) = 'sqlite_' AND type = 'table'",
                                root);
    int64_t own = 0;
    struct error ignored;
    bool is_own = root == PROGRAM_SCHEMA_ROOT ||
                  (sql != NULL && statement_ask(db, sql, NULL, &own, &ignored) == 0 && own > 0);

    sqlite3_free(sql);
    return !is_own;
}

static bool add_to_loop(struct pass *r, const struct program *p)
{
    if (program_is(p, "next column")) {
        r->is_in_loop = !program_is(p, "next");
        return p->p1 == r->loop_cursor;
    }
    return program_is(p, "rowid realaffinity null makerecord sorterinsert insert idxinsert");
}

static bool add_opcode(struct pass *r, const struct program *p)
{
    int cursor = p->p1;
    bool is_known_cursor = cursor >= 0 && cursor < CURSORS_MAX;

    if (r->is_in_loop) {
        return add_to_loop(r, p);
    }
    if (program_is(p, "openread openwrite reopenidx") && is_known_cursor) {
        r->roots[cursor] = p->p2;
        return true;
    }
    if (program_is(p, "rewind") && is_known_cursor) {
        if (r->roots[cursor] == 0 || !is_of_client(r->db, r->roots[cursor])) {
            return true;
        }
        r->is_in_loop = !r->has_loop;
        r->has_loop = true;
        r->loop_cursor = cursor;
        return r->is_in_loop;
    }
    return p->opcode[0] != 'V' &&
           !program_is(p, "openread openwrite rewind last program fkcounter fkifzero sqlexec clear");
}

static bool read_program(struct pass *r, struct authorizer *authorizer, struct sql_text statement)
{
    authorizer_trust(authorizer, false);
    struct program p = program_open(r->db, sql_text_bytes(statement));
    authorizer_trust(authorizer, true);
    authorizer_take_reason(authorizer);
    while (program_next(&p) && add_opcode(r, &p)) {
    }
    return program_close(&p) == SQLITE_DONE && !r->is_in_loop;
}

static bool is_of_known_kind(struct sql_text s)
{
    return s.end - s.at <= INT16_MAX &&
           (sql_text_is(s, VERB_DROP) || (sql_text_is(s, VERB_ALTER) && sql_text_has(s, "drop")) ||
            (sql_text_is(s, VERB_CREATE) && sql_text_has_pair(s, "create unique", "index")));
}

/* Returns false unless COMMAND is one statement without parameters. */
static bool find_only_statement(const struct command *command, struct sql_text *ret_statement)
{
    struct cursor first = command->statement;

    if (command->statements != 1) {
        return false;
    }
    const struct command_sql string = command_statement(&first);
    struct sql_text script = sql_text_in(string.sql), more;
    return string.parameters == 0 && sql_text_next(&script, ret_statement) && !sql_text_next(&script, &more);
}

bool plain_change_is(sqlite3 *db, struct authorizer *authorizer, const struct command *command)
{
    struct pass r = {.db = db};
    struct sql_text s;

    return command_is_sql(command->op) && find_only_statement(command, &s) && is_of_known_kind(s) &&
           read_program(&r, authorizer, s);
}
