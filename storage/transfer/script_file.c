#include "storage/transfer/script_file.h"

#include <inttypes.h>

#include "storage/command/command.h"
#include "storage/command/statement_error.h"
#include "storage/command/syntax.h"
#include "storage/functions/determinism.h"
#include "storage/functions/time_zone.h"
#include "storage/sql/expansion.h"
#include "storage/sql/shadow_tables.h"
#include "storage/sqlite/connection.h"
#include "storage/sqlite/statement.h"
#include "storage/sqlite/temp_vfs.h"
#include "storage/statement/sql_text.h"
#include "storage/statement/sql_values.h"
#include "storage/statement/token.h"

struct script_run {
    sqlite3 *db;
    struct authorizer authorizer;
    const struct buf *taken;
    bool is_dump; /* True if the script is a dump so far. */
    bool has_trigger;
};

static bool has_select(const struct token_statement *s)
{
    const struct sql_text text = sql_text_frozen(s->from, s->to);

    return text_holds(sql_text_bytes(text), "select") && sql_text_has(text, "select");
}

static bool is_pragma(const struct token_statement *s, const char *names)
{
    return token_is(&s->word[0], "pragma") && token_is_one_of(&s->word[1], names);
}

/* A load checks foreign keys at its end, and transfers no statistics. */
static bool is_needless(const struct token_statement *s)
{
    return is_pragma(s, "foreign_keys") ||
           (token_is(&s->word[0], "analyze") && token_begins(&s->word[1], "sqlite_")) ||
           (token_is_one_of(&s->word[0], "insert delete") && token_begins(&s->word[2], "sqlite_stat"));
}

/* Only valid SQL is skipped: after a missing semicolon, S also contains the next statement. */
static bool is_skipped(const struct token_statement *s)
{
    struct error ignored;

    return is_needless(s) && syntax_check(s->from, (size_t)(s->to - s->from), &ignored) == 0;
}

static bool is_of_dump(const struct script_run *m, const struct token_statement *s)
{
    const struct token *word = s->word;

    if (token_is(&word[0], "create")) {
        return token_is_one_of(&word[1], "view trigger") ||
               (token_is_one_of(&word[1], "table virtual index unique") && !has_select(s));
    }
    if (token_is(&word[0], "insert")) {
        bool aborts = token_is(&word[1], "or") && token_is(&word[2], "abort");

        return token_is(&word[aborts ? 3 : 1], "into") && !m->has_trigger && !has_select(s);
    }
    return (token_is(&word[0], "delete") && token_begins(&word[2], "sqlite_sequence")) ||
           is_pragma(s, "user_version application_id");
}

static bool is_taken(const struct script_run *m, const char *name)
{
    for (size_t at = 0; at < m->taken->len; at += strlen((const char *)m->taken->data + at) + 1) {
        if (sqlite3_stricmp((const char *)m->taken->data + at, name) == 0) {
            return true;
        }
    }
    return false;
}

/* Called after a CREATE: fails if the cluster already has the name. With IF NOT EXISTS, the script would use
 * the cluster's object, so it is not a dump. */
static int check_name(struct script_run *m, const struct token_statement *s, struct error *e)
{
    static const char sql[] =
        "SELECT type, name FROM sqlite_schema WHERE name NOT LIKE 'sqlite\\_%' ESCAPE '\\'"
        " ORDER BY rowid DESC LIMIT 1";
    sqlite3_stmt *row = NULL;
    int rv = statement_new(m->db, sql, &row, e);

    if (statement_next(row, "reading the schema", &rv, e) && sqlite3_column_text(row, 1) != NULL &&
        is_taken(m, (const char *)sqlite3_column_text(row, 1))) {
        m->is_dump = !token_is(&s->word[2], "if") && !token_is(&s->word[3], "if");
        rv = m->is_dump ? error_set(e, Q_SQL, "%s %s already exists", sqlite3_column_text(row, 0),
                                    sqlite3_column_text(row, 1))
                        : 0;
    }
    sqlite3_finalize(row);
    return rv;
}

/* Handles the error RC of a statement. If an object is missing here or the statement is refused, the script
 * is not a dump, and the cluster decides. */
static int handle_failure(struct script_run *m, int rc, struct error *e)
{
    const char *text = sqlite3_errmsg(m->db);
    int code = sql_error(m->db, rc, "running the script", e);

    if (code == Q_TIMEOUT || sql_error_is_node_failure((enum error_code)code)) {
        return code;
    }
    statement_error_of(e, text);
    m->is_dump = authorizer_take_reason(&m->authorizer) == NULL && !statement_error_is_missing(e) &&
                 e->reason != REASON_UNSAFE_USE;
    return m->is_dump ? Q_SQL : 0;
}

/* True for most rows of a dump: they are too short to be too deep, and have nothing to copy. */
static bool is_short_row(const struct token_statement *s)
{
    size_t n = (size_t)(s->to - s->from);

    return n < EXPANSION_DEPTH_MAX && token_is(&s->word[0], "insert") &&
           !text_holds(cursor_of(s->from, n), "with");
}

static int run_statement(struct script_run *m, const struct token_statement *s, struct error *e)
{
    sqlite3_stmt *statement = NULL;

    TRY(is_short_row(s) ? 0 : expansion_check(m->db, s->from, s->to, COMMAND_VERSION_MAX, e));
    authorizer_trust(&m->authorizer, token_is(&s->word[0], "pragma"));
    int rc = sqlite3_prepare_v2(m->db, s->from, (int)(s->to - s->from), &statement, NULL);
    m->is_dump = sqlite3_bind_parameter_count(statement) == 0;
    if (rc == SQLITE_OK && statement != NULL && m->is_dump) {
        rc = statement_run(statement);
    }
    int rv = rc == SQLITE_OK ? 0 : handle_failure(m, rc, e);
    sqlite3_finalize(statement);
    authorizer_trust(&m->authorizer, true);
    m->has_trigger = m->has_trigger || token_is(&s->word[1], "trigger");
    TRY(rv);
    TRY(shadow_tables_may_matter(s->from, (size_t)(s->to - s->from)) ? shadow_tables_check(m->db, e) : 0);
    return m->is_dump && token_is(&s->word[0], "create") ? check_name(m, s, e) : 0;
}

/* LINES is the number of lines before PIECE. */
static int run_piece(struct script_run *m, struct cursor piece, uint64_t lines, struct error *e)
{
    const char *begin = (const char *)piece.p, *at = begin;
    struct token_statement s;
    int rv = 0;

    m->is_dump =
        command_check_text(&piece, NULL) == 0 && !sql_values_has_hiding_parameter(begin, cursor_left(&piece));
    while (rv == 0 && m->is_dump && token_next_statement(&at, (const char *)piece.end, &s)) {
        if (!is_skipped(&s)) {
            m->is_dump = is_of_dump(m, &s);
            rv = m->is_dump ? run_statement(m, &s, e) : 0;
        }
    }
    if (rv == Q_SQL) {
        struct error why = *e;
        error_set(e, Q_SQL, "%s (line %" PRIu64 ")", why.text, 1 + lines + text_line_ends(begin, s.from));
    }
    return rv;
}

static int run_all(struct script_run *m, struct script_reader *script, struct error *e)
{
    struct cursor piece = {.p = NULL};

    TRY(statement_once(m->db, "PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; BEGIN", e));
    while (m->is_dump) {
        TRY(script_reader_next(script, &piece, e));
        if (cursor_left(&piece) == 0) {
            return statement_once(m->db, "COMMIT", e);
        }
        TRY(run_piece(m, piece, script->lines, e));
    }
    return 0;
}

int script_file_make(struct script_reader *script, const char *path, const char *vfs, const struct buf *taken,
                     atomic_bool *is_cancelled, bool *ret_is_dump, struct error *e)
{
    struct script_run m = {.taken = taken, .is_dump = true};
    struct local_time local = {.is_missing = true};
    struct vfs_layer *temps = NULL;
    int rv = temp_vfs_new(vfs, path, &temps, e);

    if (rv == 0) {
        rv = connection_open_file(path, temps->name, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
                                  "a file for the script", &m.db, e);
    }
    if (rv == 0) {
        rv = determinism_attach_own(&m.authorizer, m.db, e);
    }
    if (rv == 0) {
        connection_may_give_up(m.db, is_cancelled);
        WITH_LOCAL_TIME(&local);
        rv = run_all(&m, script, e);
    }
    if (local.was_missed) { /* only a log entry has the cluster's time zone */
        m.is_dump = false;
        rv = 0;
    }
    sqlite3_close(m.db);
    vfs_layer_free(temps);
    *ret_is_dump = m.is_dump;
    return rv;
}
