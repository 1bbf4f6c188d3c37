#include "storage/stores/store_tables.h"

#include <string.h>

#include "storage/sqlite/statement.h"
#include "storage/stores/stores.h"

/* The tables as cli/import/earlier.c creates them. */
static const char imports_sql[] =
    "CREATE TABLE _imports (tbl TEXT COLLATE NOCASE, n INTEGER, records INTEGER, digest TEXT, time TEXT);"
    "CREATE TABLE _import_files (tbl TEXT COLLATE NOCASE, n INTEGER, digest TEXT, time TEXT, owner INTEGER);"
    "CREATE TABLE _import_rows (tbl TEXT COLLATE NOCASE, n INTEGER, first INTEGER, last INTEGER);";

/* A position in the SQL of all stores. Zeroed: before the first statement. */
struct definitions {
    unsigned store;
    const char *at, *end;
};

/* One CREATE. */
struct definition {
    struct token kind, name;
    const char *end; /* of the statement */
};

static bool next_store(struct definitions *all)
{
    struct stores_text sql = {imports_sql, sizeof imports_sql - 1};

    if (all->store > 0 && !stores_schema(all->store - 1, &sql)) {
        return false;
    }
    *all = (struct definitions){.store = all->store + 1, .at = sql.p, .end = sql.p + sql.n};
    return true;
}

static bool next_definition(struct definitions *all, struct definition *ret_definition)
{
    struct token_statement s;

    do {
        while (all->at != NULL && token_next_statement(&all->at, all->end, &s)) {
            unsigned kind = token_is(&s.word[1], "unique") ? 2 : 1;
            unsigned name = token_is(&s.word[kind + 1], "if") ? kind + 4 : kind + 1;

            if (token_is(&s.word[0], "create") && name < TOKEN_STATEMENT_WORDS &&
                !stores_owns(s.word[name].p)) {
                *ret_definition = (struct definition){s.word[kind], s.word[name], s.to - 1};
                return true;
            }
        }
    } while (next_store(all));
    return false;
}

/* Returns the position at which ALTER TABLE would add a column. The text before it never changes. */
static const char *end_of_columns(const struct definition *table)
{
    struct token before = table->name, t;
    unsigned depth = 0;

    for (const char *at = before.p + before.n; token_next(&at, table->end, &t); before = t) {
        if (depth == 1 && token_is_byte(&before, ',') &&
            token_is_one_of(&t, "check constraint foreign primary unique")) {
            return before.p;
        }
        depth += token_is_byte(&t, '(');
        if (token_is_byte(&t, ')') && --depth == 0) {
            return t.p;
        }
    }
    return table->end;
}

void store_tables_put_select(struct buf *sql)
{
    struct definitions all = {.store = 0};
    struct definition d;

    buf_printf(sql, "SELECT name FROM main.sqlite_schema WHERE CASE name");
    while (next_definition(&all, &d)) {
        if (!token_is_one_of(&d.kind, "table view")) {
            continue;
        }
        const char *end = token_is(&d.kind, "table") ? end_of_columns(&d) : d.end;

        buf_printf(sql, " WHEN '%.*s' THEN 1 = instr(sql, 'CREATE %.*s ", (int)d.name.n, d.name.p,
                   (int)d.kind.n, d.kind.p);
        for (const char *p = d.name.p; p < end; p++) {
            buf_put_bytes(sql, *p == '\'' ? "''" : p, *p == '\'' ? 2 : 1);
        }
        buf_printf(sql, "')");
    }
    buf_printf(sql, " END");
}

static bool is_same(const struct token *a, const struct token *b)
{
    return a->n == b->n && sqlite3_strnicmp(a->p, b->p, (int)a->n) == 0;
}

static int is_in_database(sqlite3 *db, const struct definition *d, bool *ret_is, struct error *e)
{
    struct buf sql = {.max = SIZE_MAX};
    int64_t count = 0;

    buf_printf(&sql,
               "SELECT count(*) FROM main.sqlite_schema WHERE type = '%.*s' COLLATE NOCASE AND name = '%.*s'"
               " AND tbl_name IN (",
               (int)d->kind.n, d->kind.p, (int)d->name.n, d->name.p);
    store_tables_put_select(&sql);
    buf_put_bytes(&sql, ")", sizeof ")");
    int rv = buf_check(&sql, "the tables of the stores", e);
    if (rv == 0) {
        rv = statement_ask(db, (const char *)sql.data, "reading the schema", &count, e);
    }
    buf_close(&sql);
    *ret_is = count > 0;
    return rv;
}

int store_tables_find_dropped(sqlite3 *db, const struct token_statement *statement, struct token *ret_name,
                              struct error *e)
{
    unsigned words = statement->words;
    struct definitions all = {.store = 0};
    struct definition d;

    *ret_name = (struct token){.n = 0};
    if (!token_is(&statement->word[0], "drop") ||
        !(words == 3 || (words == 5 && token_is(&statement->word[3], "exists")))) {
        return 0;
    }
    const struct token name = token_unquoted(statement->word[words - 1]);
    while (next_definition(&all, &d)) {
        if (is_same(&d.kind, &statement->word[1]) && is_same(&d.name, &name)) {
            bool is_there = false;
            int rv = is_in_database(db, &d, &is_there, e);

            *ret_name = is_there ? name : *ret_name;
            return rv;
        }
    }
    return 0;
}
