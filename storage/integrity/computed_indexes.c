#include "storage/integrity/computed_indexes.h"

#include <stdio.h>
#include <string.h>

#include "base/shorten.h"
#include "storage/integrity/trigram_indexes.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/token.h"

/* Name, definition, and whether the index has computed columns. The condition of a partial index may read
 * any virtual column of its table. */
static const char indexes_sql[] =
    "SELECT name, sql, EXISTS (SELECT 1 FROM temp.pragma_index_xinfo(s.name) AS i LEFT JOIN"
    " temp.pragma_table_xinfo(s.tbl_name) AS t USING (cid) WHERE i.cid = -2 OR t.hidden = 2),"
    " EXISTS (SELECT 1 FROM temp.pragma_table_xinfo(s.tbl_name) WHERE hidden = 2)"
    " FROM sqlite_schema AS s WHERE type = 'index' ORDER BY name";

enum { NAME, DEFINITION, HAS_COMPUTED_COLUMN, TABLE_HAS_VIRTUAL_COLUMN };

/* Returns the text after the WHERE of an index's DEFINITION, or NULL. */
static const char *condition_of(const char *definition, const char *end)
{
    struct token t;

    while (token_next(&definition, end, &t)) {
        if (token_is(&t, "where")) {
            return definition;
        }
    }
    return NULL;
}

/* True if the text may have a number that is read as a real, also in a string. */
static bool may_have_real(const char *at, const char *end)
{
    enum { EXACT_DIGITS = 15 };

    for (unsigned digits = 0; at < end; at++) {
        if (*at == '.' || (digits > 0 && strchr("eExX", *at) != NULL) || digits > EXACT_DIGITS) {
            return true;
        }
        digits = *at >= '0' && *at <= '9' ? digits + 1 : 0;
    }
    return false;
}

/* True if T, which follows BEFORE, shows a call, or an operator that turns texts and numbers into each
 * other. */
static bool computes(const struct token *before, const struct token *t)
{
    if (token_is_byte(t, '(')) {
        return before->kind != TOKEN_OTHER && !token_is_one_of(before, "and or not in is");
    }
    return (t->kind == TOKEN_OTHER && strchr("+-*/%|", *t->p) != NULL) ||
           token_is_one_of(t, "like glob regexp");
}

static bool is_column(const struct token *t)
{
    if (t->kind == TOKEN_QUOTED) {
        return *t->p != '\'';
    }
    return t->kind == TOKEN_WORD && (*t->p < '0' || *t->p > '9') &&
           !token_is_one_of(t, "and or not in is null notnull isnull true false");
}

/* Two columns in one comparison count, because SQLite may read the text of one as a real. */
static bool is_condition_computed(const char *at, const char *end)
{
    struct token t, before = {.kind = TOKEN_OTHER, .p = "", .n = 0};
    unsigned columns = 0;

    for (; token_next(&at, end, &t); before = t) {
        columns = token_is_one_of(&t, "and or") ? 0 : columns + is_column(&t);
        if (columns > 1 || computes(&before, &t)) {
            return true;
        }
    }
    return false;
}

bool computed_indexes_may_differ(const char *at, const char *end)
{
    return may_have_real(at, end) || is_condition_computed(at, end);
}

static bool is_computed(sqlite3_stmt *row)
{
    const struct cursor definition = statement_bytes(row, DEFINITION);
    const char *end = (const char *)definition.end, *at = condition_of((const char *)definition.p, end);

    return sqlite3_column_int(row, HAS_COMPUTED_COLUMN) != 0 ||
           (at != NULL &&
            (sqlite3_column_int(row, TABLE_HAS_VIRTUAL_COLUMN) != 0 || computed_indexes_may_differ(at, end)));
}

/* Appends each name with a NUL. */
static int find_computed(sqlite3 *db, struct buf *names, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv = statement_new(db, indexes_sql, &rows, e);

    while (statement_next(rows, "reading the schema", &rv, e)) {
        if (is_computed(rows)) {
            const struct cursor name = statement_bytes(rows, NAME);

            buf_put_bytes(names, name.p, cursor_left(&name));
            buf_put_u8(names, 0);
        }
        rv = sqlite3_errcode(db) == SQLITE_NOMEM ? sql_error(db, SQLITE_NOMEM, "reading the schema", e) : 0;
    }
    sqlite3_finalize(rows);
    return rv != 0 ? rv : buf_check(names, "the names of indexes", e);
}

/* Appends the terms in the first parentheses of DEFINITION, without ASC and DESC. AFTER follows each, and
 * SEPARATOR is between two. */
static void put_terms(sqlite3_str *sql, const char *definition, const char *separator, const char *after)
{
    const char *at = definition, *end = at + strlen(at), *from = NULL, *to = NULL;
    struct token t;

    for (int depth = 0; token_next(&at, end, &t);) {
        depth += token_is_byte(&t, '(') - token_is_byte(&t, ')');
        if (from == NULL) {
            from = to = depth > 0 ? at : NULL;
        } else if (depth == 0 || (depth == 1 && token_is_byte(&t, ','))) {
            sqlite3_str_appendf(sql, "(%.*s)%s%s", (int)(to - from), from, after, depth > 0 ? separator : "");
            if (depth == 0) {
                return;
            }
            from = to = at;
        } else if (depth > 1 || !token_is_one_of(&t, "asc desc")) {
            to = at;
        }
    }
}

/* Returns a query for the first groups of rows of TABLE that are equal in the index of DEFINITION. */
static char *duplicates_sql(const char *table, const char *definition)
{
    const char *condition = condition_of(definition, definition + strlen(definition));
    sqlite3_str *sql = sqlite3_str_new(NULL);

    sqlite3_str_appendf(sql,
                        "SELECT group_concat(_rowid_, ' = ') FROM main.\"%w\" NOT INDEXED WHERE (%s\n) AND ",
                        table, condition != NULL ? condition : "1");
    put_terms(sql, definition, " AND ", " IS NOT NULL");
    sqlite3_str_appendall(sql, " GROUP BY ");
    put_terms(sql, definition, ", ", "");
    sqlite3_str_appendall(sql, " HAVING count(*) > 1 LIMIT 5");
    return sqlite3_str_finish(sql);
}

/* Appends to E the rows that break the UNIQUE index of ROW, if its table has rowids. They are no user data.
 */
static void name_duplicates(sqlite3 *db, sqlite3_stmt *row, struct error *e)
{
    const char *table = (const char *)sqlite3_column_text(row, 0),
               *definition = (const char *)sqlite3_column_text(row, 1);
    char *sql = table != NULL && definition != NULL ? duplicates_sql(table, definition) : NULL;
    sqlite3_stmt *groups = NULL;
    struct error ignored;
    int rv = sql != NULL ? statement_new(db, sql, &groups, &ignored) : Q_NOMEM;

    for (unsigned i = 0; statement_next(groups, "finding duplicates", &rv, &ignored); i++) {
        const struct cursor ids = statement_bytes(groups, 0);

        if (i == 0) {
            error_append(e, "; equal rows of table %s, by rowid:", SHORTENED(table, 60));
        }
        error_append(e, "%s %s", i > 0 ? "," : "", SHORTENED_N(ids.p, cursor_left(&ids), 40));
    }
    sqlite3_finalize(groups);
    sqlite3_free(sql);
}

static void explain_rebuild(sqlite3 *db, const char *name, struct error *e)
{
    static const char unique_sql[] =
        "SELECT tbl_name, coalesce(sql, (SELECT '(' || group_concat(printf('\"%w\"', name)) || ')' FROM"
        " temp.pragma_index_info(?1))) FROM sqlite_schema WHERE type = 'index' AND name = ?1 AND"
        " (SELECT \"unique\" FROM temp.pragma_index_list(tbl_name) WHERE name = ?1)";
    sqlite3_stmt *row = NULL;
    struct error ignored;
    int rv = statement_with(db, unique_sql, &row, &ignored, "s", name);

    if (statement_next(row, "reading the schema", &rv, &ignored)) {
        name_duplicates(db, row, e);
    }
    sqlite3_finalize(row);
}

static int rebuild(sqlite3 *db, const char *name, struct error *e)
{
    char *sql = sqlite3_mprintf("REINDEX main.\"%w\"", name);
    int rv = sql != NULL ? statement_once(db, sql, e) : error_set(e, Q_NOMEM, "out of memory");

    sqlite3_free(sql);
    if (rv == Q_SQL) {
        explain_rebuild(db, name, e);
    }
    return rv;
}

int computed_indexes_rebuild(sqlite3 *db, struct error *e)
{
    struct buf names = {.max = SIZE_MAX};
    int rv = find_computed(db, &names, e);

    for (size_t at = 0; rv == 0 && at < names.len; at += strlen((const char *)names.data + at) + 1) {
        rv = rebuild(db, (const char *)names.data + at, e);
    }
    buf_close(&names);
    return rv;
}

/* The computed ones come first, for their better error. */
int computed_indexes_rebuild_all(sqlite3 *db, struct error *e)
{
    TRY(computed_indexes_rebuild(db, e));
    return statement_once(db, "REINDEX", e);
}

/* SQLite writes "row 1 missing from index NAME", "wrong # of entries in index NAME", and "index NAME stores
 * an imprecise floating-point value for row 1". */
static bool is_about_index(const char *line, const char *name)
{
    static const char word[] = "index ";
    const char *at = strstr(line, word);
    size_t n = strlen(name);

    if (at == NULL || line[0] == '*' || strncmp(at + strlen(word), name, n) != 0) {
        return false;
    }
    return at[strlen(word) + n] == (at == line ? ' ' : '\0');
}

/* True if LINE consists of BEFORE, NAME and AFTER. */
static bool is_line(const char *line, const char *before, const char *name, const char *after)
{
    size_t at = strlen(before), n = strlen(name);

    return strncmp(line, before, at) == 0 && strncmp(line + at, name, n) == 0 &&
           strcmp(line + at + n, after) == 0;
}

static bool is_about(const char *line, const char *name)
{
    return is_about_index(line, name) ||
           is_line(line, "malformed inverted index for FTS5 table main.", name, "") ||
           is_line(line, "fts5: checksum mismatch for table \"", name, "\"");
}

static bool is_about_any(const char *line, const struct buf *names)
{
    for (size_t at = 0; at < names->len; at += strlen((const char *)names->data + at) + 1) {
        if (is_about(line, (const char *)names->data + at)) {
            return true;
        }
    }
    return false;
}

int computed_indexes_check_rest(sqlite3 *db, char *ret_line, size_t size, struct error *e)
{
    struct buf names = {.max = SIZE_MAX};
    sqlite3_stmt *lines = NULL;
    int rv = find_computed(db, &names, e);

    if (rv == 0) {
        rv = trigram_indexes_find(db, &names, e);
    }
    if (rv == 0) {
        rv = statement_new(db, "PRAGMA integrity_check(2000000000)", &lines, e);
    }
    ret_line[0] = '\0';
    while (ret_line[0] == '\0' && statement_next(lines, "checking it", &rv, e)) {
        const char *line = (const char *)sqlite3_column_text(lines, 0);

        if (line == NULL) {
            rv = error_set(e, Q_NOMEM, "out of memory for a check");
        } else if (strcmp(line, "ok") != 0 && !is_about_any(line, &names)) {
            shorten_printf(ret_line, size, "%s", line);
        }
    }
    sqlite3_finalize(lines);
    buf_close(&names);
    return rv;
}
