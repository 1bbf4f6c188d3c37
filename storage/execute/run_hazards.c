#include "storage/execute/run_hazards.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/execute/run_older_drop.h"
#include "storage/execute/run_rights.h"
#include "storage/execute/shadow_guard.h"
#include "storage/functions/functions.h"
#include "storage/sql/function_list.h"
#include "storage/sql/shadow_tables.h"
#include "storage/sql/word_checks.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/sql_text.h"
#include "storage/statement/token.h"
#include "storage/stores/store_tables.h"

/* ---- DROP ---- */

/* Refuses to drop a table of a store. A migration that was generated while those tables were listed still
 * drops them. */
static int check_store(struct run *run, const struct token_statement *drop, struct error *e)
{
    bool with_files = sql_can(run->s, ABILITY_PROTECTED_FILES);
    struct token name;

    sql_trust(run->s, true);
    TRY(run_end_trust(run, store_tables_find_dropped(run->s->db, drop, with_files, &name, e), e));
    if (name.n == 0) {
        return 0;
    }
    return run_fail(run_with_code(run, SQLITE_AUTH), e,
                    "%.*s is reserved: it is part of a built-in store or of the history of imports; if you "
                    "mean to drop it, write main.%.*s",
                    (int)name.n, name.p, (int)name.n, name.p);
}

static int check_copy(struct run *run, const struct token_statement *drop, struct error *e)
{
    const char *at = drop->from;
    struct token name = {.n = 0}, t;

    if (!token_is(&drop->word[1], "table")) {
        return 0;
    }
    while (token_next(&at, drop->to, &t)) {
        name = t.kind != TOKEN_OTHER ? token_unquoted(t) : name;
    }
    return run_older_drop_check_copy(run, cursor_of(name.p, name.n), e);
}

static int check_drop(struct run *run, const char *sql, const char *end, struct error *e)
{
    struct token_statement drop;

    if (!token_next_statement(&sql, end, &drop)) {
        return 0;
    }
    TRY(check_store(run, &drop, e));
    return sql_can(run->s, ABILITY_HARMLESS_DROP) ? 0 : check_copy(run, &drop, e);
}

/* ---- definitions ---- */

/* True if SQL defines a table or an index. SQLite computes their expressions for stored rows. */
static bool defines_rows(const char *sql, const char *end)
{
    struct token_statement s;
    struct token t = {.kind = TOKEN_OTHER};

    if (!token_first_is(sql, end, "create alter") || !token_next_statement(&sql, end, &s) ||
        !token_is_one_of(&s.word[1], "table index unique")) {
        return false;
    }
    for (const char *at = s.from; token_next(&at, s.to, &t) && !token_is_byte(&t, '(');) {
        if (token_is(&t, "as")) {
            return token_is(&s.word[0], "alter"); /* CREATE TABLE ... AS SELECT stores no expression */
        }
    }
    return true;
}

static int find_like_in_schema(struct sql *s, bool *ret_found, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv =
        statement_new(s->db, "SELECT sql FROM main.sqlite_schema WHERE type IN ('table', 'index')", &rows, e);

    while (!*ret_found && statement_next(rows, "reading the schema", &rv, e)) {
        const struct cursor sql = statement_bytes(rows, 0);

        *ret_found = sql_text_has(sql_text_frozen(sql.p, sql.end), "like");
    }
    sqlite3_finalize(rows);
    return rv;
}

/* Refuses a write with case_sensitive_like on, if a table or an index uses LIKE. If connections with
 * different settings write an index, its entries no longer match the rows of its table. */
static int check_like(struct run *run, const char *sql, const char *end, struct error *e)
{
    struct sql *s = run->s;
    bool found = defines_rows(sql, end) && sql_text_has(sql_text_frozen(sql, end), "like");

    if (!found && s->schema_without_like != digest_schema_sum(s->digest)) {
        sql_trust(s, true);
        TRY(run_end_trust(run, find_like_in_schema(s, &found, e), e));
    }
    if (found) {
        return run_fail(run, e,
                        "PRAGMA case_sensitive_like = ON allows no writes while the definition of a table or "
                        "an index has LIKE: turn it off, or use GLOB there");
    }
    s->schema_without_like = digest_schema_sum(s->digest);
    return 0;
}

/* ---- the constraints of ALTER TABLE, from SQLite 3.53 on ---- */

enum { ALTERS_CONSTRAINTS = 3053000 };

/* True if the node has its own function of that name, because SQLite's differs between nodes, or cannot be
 * stopped. */
static bool is_replaced(struct token name)
{
    char text[32];

    name = token_unquoted(name);
    snprintf(text, sizeof text, "%.*s", (int)(name.n < sizeof text ? name.n : sizeof text), name.p);
    return token_is_one_of(&name, "changes last_insert_rowid") ||
           (function_list_find(text) == FUNCTION_STORES && !token_is_one_of(&name, "abs sign lower upper"));
}

/* SQLite tests the rows against a new CHECK with its own functions, even where others replace them. */
static int check_alter(struct run *run, const char *sql, const char *end, struct error *e)
{
    struct token t, before = {.kind = TOKEN_OTHER, .p = "", .n = 0};
    bool adds_check = false;

    /* SQLite copies such a comment into the table's definition, where it hides the columns that follow. */
    if (*sql_text_unclosed(sql_text_frozen(sql, end)) == '*') {
        return run_fail(run, e, "ALTER TABLE ends in a comment that is not closed: add */");
    }
    for (; token_next(&sql, end, &t); before = t) {
        const struct token *name = token_is_byte(&t, '(') ? &before : &t;

        if (adds_check && (name == &before || token_is_one_of(&t, "like glob")) && is_replaced(*name)) {
            return run_fail(run, e,
                            "ALTER TABLE cannot add a CHECK that uses %.*s: put the CHECK into the CREATE "
                            "TABLE of a new table, and copy the rows",
                            (int)name->n, name->p);
        }
        adds_check = adds_check || (token_is(&before, "add") && token_is_one_of(&t, "check constraint"));
    }
    return 0;
}

/* ---- all guards ---- */

int run_hazards_check_words(const struct run *run, const char *sql, size_t n, struct error *e)
{
    TRY(run_rights_check_names(run, sql, n, e));
    TRY(word_checks_reserved_names(sql, n, e));
    return sql_can(run->s, ABILITY_TOKENIZER_CHECK) ? word_checks_tokenizers(sql, n, e) : 0;
}

static int check_hazards(struct run *run, const char *sql, struct error *e)
{
    const char *end = sql + strlen(sql);
    bool changes_schema = token_first_is(sql, end, "create alter drop");

    if (!sql_can(run->s, ABILITY_HAZARDS)) {
        return 0;
    }
    if (changes_schema && defines_rows(sql, end) && newer_dates_check_definition(sql, end, e)) {
        return run_fail_with(run, e);
    }
    if (changes_schema && token_first_is(sql, end, "drop")) {
        TRY(check_drop(run, sql, end, e));
    }
    return (run->s->settings.in_force & STREAM_CASE_SENSITIVE_LIKE) != 0 ? check_like(run, sql, end, e) : 0;
}

/* TEXT is SQLite's text of a CREATE, ALTER or DROP. PLAIN is that from its first word on, without rare
 * spaces. */
static int check_change_of_schema(struct run *run, const char *text, const char *plain, struct error *e)
{
    const char *end = plain + strlen(plain);

    if (sqlite3_libversion_number() >= ALTERS_CONSTRAINTS && token_first_is(plain, end, "alter")) {
        TRY(check_alter(run, plain, end, e));
    }
    if (!sql_can(run->s, ABILITY_WIDER_GUARDS)) {
        return check_hazards(run, text, e);
    }
    /* A rare space has hidden words from the checks before the compilation. */
    if (token_has_rare_space(text, strlen(text)) && run_hazards_check_words(run, plain, strlen(plain), e)) {
        return run_fail_with(run, e);
    }
    return check_hazards(run, plain, e);
}

int run_hazards_check(struct run *run, sqlite3_stmt *statement, struct error *e)
{
    const char *text = sqlite3_sql(statement), *end = text + strlen(text);
    const char *start = token_skip(text, end, TOKEN_AS_GUARDS); /* past the empty statements before it */

    if (!token_first_is(start, end, "create alter drop")) {
        return check_hazards(run, text, e);
    }
    char *plain = strdup(start);
    if (plain == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a statement");
    }
    token_blank_rare_spaces(plain, (size_t)(end - start));
    int rv = check_change_of_schema(run, text, plain, e);
    free(plain);
    return rv;
}

int run_hazards_check_result(struct run *run, sqlite3_stmt *statement, struct error *e)
{
    const char *sql = sqlite3_sql(statement);
    bool checks_fts5 = sql_can(run->s, ABILITY_WIDER_GUARDS) && shadow_tables_may_matter(sql, strlen(sql));
    bool checks_rtree = run->s->shadows != NULL && shadow_guard_may_matter(sql);

    if (!checks_fts5 && !checks_rtree) {
        return 0;
    }
    sql_trust(run->s, true);
    int rv = checks_fts5 ? shadow_tables_check(run->s->db, e) : 0;
    if (rv == 0 && checks_rtree) {
        rv = shadow_guard_check_result(run->s->shadows, run->s->db, e);
    }
    TRY(run_end_trust(run, rv == Q_INVALID ? 0 : rv, e));
    return rv == Q_INVALID ? run_fail_with(run, e) : 0;
}
