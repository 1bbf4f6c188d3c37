#include "storage/sql/generated_columns.h"

#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/shorten.h"
#include "storage/sql/expression.h"
#include "storage/sqlite/statement.h"
#include "storage/statement/token.h"

struct generated {
    struct token name;
    const char *from, *to; /* its expression */
    size_t words, height;
    size_t first_use, end_use; /* its range of the table's uses */
    bool is_stored, is_visited;
};

struct generated_table {
    struct generated *column;
    size_t *use; /* the virtual columns that the expressions name */
    size_t columns, column_room, uses, use_room;
    size_t copied_words;
};

/* Moves *SQL past the parenthesis that closes an open one, and returns the height of the expression in them.
 */
static size_t read_height(const char **sql, const char *end, unsigned depth)
{
    struct expression_height height = {0};
    size_t inner = 0;
    struct token t;

    while (depth <= GENERATED_DEPTH_MAX && token_read(sql, end, TOKEN_WHOLE_NAMES, &t) &&
           !token_is_byte(&t, ')')) {
        size_t nested = token_is_byte(&t, '(') ? read_height(sql, end, depth + 1) : 0;

        inner = nested > inner ? nested : inner;
        expression_measure(&height, &t);
    }
    return height.highest + inner + 1;
}

/* Adds the generated columns of the list of definitions at SQL. */
static int read_generated(struct generated_table *table, const char *sql, const char *end, struct error *e)
{
    struct token t, last = {TOKEN_OTHER, ",", 1}, name = last;

    for (; token_read(&sql, end, TOKEN_WHOLE_NAMES, &t) && !token_is_byte(&t, ')'); last = t) {
        name = token_is_byte(&last, ',') ? t : name;
        if (!token_is_byte(&t, '(')) {
            continue;
        }
        struct generated c = {.name = name, .from = sql};

        c.height = read_height(&sql, end, 0);
        c.to = sql;
        c.is_stored = token_first_is(sql, end, "stored");
        if (token_is(&last, "as")) {
            if (!array_grow(&table->column, table->columns, &table->column_room, sizeof c)) {
                return error_set(e, Q_NOMEM, "out of memory");
            }
            table->column[table->columns++] = c;
        }
    }
    return 0;
}

/* Reads a CREATE TABLE. With ONLY, a table of another name is skipped. */
static int read_created(struct generated_table *table, const char *sql, const char *end,
                        const struct token *only, struct error *e)
{
    struct token t, name = {TOKEN_OTHER, "", 0};

    for (; token_read(&sql, end, TOKEN_WHOLE_NAMES, &t) && !token_is(&t, "as"); name = t) {
        if (token_is_byte(&t, '(')) {
            return only == NULL || token_compare_names(&name, only) == 0 ? read_generated(table, sql, end, e)
                                                                         : 0;
        }
    }
    return 0;
}

/* Reads the column that an ALTER TABLE adds. If it is generated, also reads the table; TEXTS then holds its
 * definition. */
static int read_altered(sqlite3 *db, struct generated_table *table, const struct token_statement *s,
                        struct buf *texts, struct error *e)
{
    struct token t, name = s->word[0];
    const char *sql = s->from;

    while (token_read(&sql, s->to, TOKEN_WHOLE_NAMES, &t) && !token_is(&t, "add")) {
        name = t;
    }
    if (token_first_is(sql, s->to, "column")) {
        token_next(&sql, s->to, &t);
    }
    TRY(read_generated(table, sql, s->to, e));
    if (table->columns == 0) {
        return 0;
    }
    int rc = statement_names(db, "SELECT sql FROM sqlite_schema WHERE type = 'table'", texts);
    TRY(rc == SQLITE_OK ? buf_check(texts, "the schema", e) : sql_error(db, rc, "reading the schema", e));
    for (size_t at = 0; at < texts->len;) {
        char *text = (char *)texts->data + at;
        size_t n = strlen(text);

        token_blank_rare_spaces(text, n);
        TRY(read_created(table, text, text + n, &name, e));
        at += n + 1;
    }
    return 0;
}

static int compare_generated(const void *a, const void *b)
{
    return token_compare_names(&((const struct generated *)a)->name, &((const struct generated *)b)->name);
}

static int find_uses(struct generated_table *table, struct generated *c, struct error *e)
{
    struct generated key;

    c->first_use = table->uses;
    for (const char *at = c->from; token_read(&at, c->to, TOKEN_WHOLE_NAMES, &key.name); c->words++) {
        if (key.name.kind == TOKEN_OTHER || *key.name.p == '\'' || (at < c->to && *at == '(')) {
            continue;
        }
        const struct generated *used =
            bsearch(&key, table->column, table->columns, sizeof key, compare_generated);
        if (used != NULL && !used->is_stored) {
            if (!array_grow(&table->use, table->uses, &table->use_room, sizeof *table->use)) {
                return error_set(e, Q_NOMEM, "out of memory");
            }
            table->use[table->uses++] = (size_t)(used - table->column);
        }
    }
    c->end_use = table->uses;
    return 0;
}

/* Visits each copy that SQLite would compile for C, which is DEPTH levels deep. Returns false at a limit. */
static bool visit_copies(struct generated_table *table, struct generated *c, size_t depth)
{
    bool fits = depth + c->height <= GENERATED_DEPTH_MAX && table->copied_words <= GENERATED_WORDS_MAX;

    c->is_visited = true;
    for (size_t i = c->first_use; fits && i < c->end_use; i++) {
        struct generated *used = &table->column[table->use[i]];

        if (!used->is_visited) { /* SQLite reports a loop */
            table->copied_words += used->words;
            fits = visit_copies(table, used, depth + c->height);
        }
    }
    c->is_visited = false;
    return fits;
}

static int check_generated(struct generated_table *table, struct error *e)
{
    qsort(table->column, table->columns, sizeof *table->column, compare_generated);
    for (size_t i = 0; i < table->columns; i++) {
        if (i > 0 && compare_generated(&table->column[i - 1], &table->column[i]) == 0) {
            return 0; /* SQLite refuses a duplicate name */
        }
        TRY(find_uses(table, &table->column[i], e));
    }
    for (size_t i = 0; i < table->columns; i++) {
        struct generated *c = &table->column[i];

        if (!visit_copies(table, c, 0)) {
            return error_set(
                e, Q_SQL,
                "generated column %s is too large with the virtual columns that it names: the limits are "
                "%d levels, and %d copied words for a table; make some of them STORED",
                SHORTENED_N(c->name.p, c->name.n, 60), GENERATED_DEPTH_MAX, GENERATED_WORDS_MAX);
        }
    }
    return 0;
}

int generated_columns_check(sqlite3 *db, const struct token_statement *s, struct error *e)
{
    if (s->words < 3 || !token_is_one_of(&s->word[0], "create alter") ||
        !token_is(&s->word[token_is_one_of(&s->word[1], "temp temporary") ? 2 : 1], "table")) {
        return 0;
    }
    struct generated_table table = {.column = NULL};
    struct buf texts = {.max = SIZE_MAX};
    int rv = token_is(&s->word[0], "alter") ? read_altered(db, &table, s, &texts, e)
                                            : read_created(&table, s->from, s->to, NULL, e);

    if (rv == 0 && table.columns > 0) {
        rv = check_generated(&table, e);
    }
    free(table.column);
    free(table.use);
    buf_close(&texts);
    return rv;
}
