#include "storage/sql/sql_bind.h"

#include <stdlib.h>
#include <string.h>

#include "storage/sqlite/statement.h"

enum { FEW_PARAMETERS = 64 };

static const char sigils[] = {':', '@', '$'};

struct sql_bind sql_bind_of(const struct command_sql *sql)
{
    return (struct sql_bind){.given = *sql, .next = sql->parameter, .left = sql->parameters};
}

int sql_bind_value(sqlite3_stmt *statement, int at, const struct value *v)
{
    switch (v->type) {
    case VALUE_NULL: return sqlite3_bind_null(statement, at);
    case VALUE_INTEGER: return sqlite3_bind_int64(statement, at, v->integer);
    case VALUE_REAL: return sqlite3_bind_double(statement, at, v->real);
    case VALUE_TEXT: return statement_bind_text(statement, at, &v->bytes);
    case VALUE_BLOB: return statement_bind_blob(statement, at, &v->bytes);
    }
    return SQLITE_MISUSE;
}

bool sql_bind_column(sqlite3_stmt *row, int i, struct value *ret_value)
{
    int type = sqlite3_column_type(row, i);

    *ret_value = (struct value){.type = VALUE_NULL};
    if (type == SQLITE_INTEGER) {
        ret_value->type = VALUE_INTEGER;
        ret_value->integer = sqlite3_column_int64(row, i);
    } else if (type == SQLITE_FLOAT) {
        ret_value->type = VALUE_REAL;
        ret_value->real = sqlite3_column_double(row, i);
    } else if (type != SQLITE_NULL) {
        ret_value->type = type == SQLITE_TEXT ? VALUE_TEXT : VALUE_BLOB;
        const void *p = sqlite3_column_blob(row, i);
        int n = sqlite3_column_bytes(row, i);

        ret_value->bytes = cursor_of(p, (size_t)n);
        return p != NULL || sqlite3_errcode(sqlite3_db_handle(row)) != SQLITE_NOMEM;
    }
    return true;
}

bool sql_bind_has_rows(const struct sql_bind *b, struct cursor *ret_rows)
{
    static const char wanted[] = COMMAND_ROWS_PARAMETER;
    struct cursor parameter = b->given.parameter, name;

    if (b->given.parameters != 1) {
        return false;
    }
    struct value v = command_parameter(&parameter, &name);
    *ret_rows = v.bytes;
    return v.type == VALUE_BLOB && cursor_left(&name) == strlen(wanted) &&
           memcmp(name.p, wanted, strlen(wanted)) == 0;
}

int sql_bind_row(sqlite3_stmt *statement, struct cursor *rows)
{
    int wanted = sqlite3_bind_parameter_count(statement), rc = wanted > 0 ? SQLITE_OK : SQLITE_RANGE;

    for (int i = 1; i <= wanted && rc == SQLITE_OK; i++) {
        struct value v = value_get(rows);

        rc = rows->bad ? SQLITE_RANGE : sql_bind_value(statement, i, &v);
    }
    return rc;
}

/* NAME is in memory that has a byte before it, for the sigil, and ends in NUL. */
static int bind_named(sqlite3_stmt *statement, char *name, const struct value *v, bool *bound)
{
    for (size_t i = 0; i < sizeof sigils; i++) {
        name[-1] = sigils[i];
        int at = sqlite3_bind_parameter_index(statement, name - 1);
        int rc = at > 0 ? sql_bind_value(statement, at, v) : SQLITE_OK;

        if (rc != SQLITE_OK) {
            return rc;
        }
        bound[at] = true;
    }
    return SQLITE_OK;
}

static int bind_all_named(const struct sql_bind *b, sqlite3_stmt *statement, bool *bound)
{
    struct cursor parameter = b->given.parameter;
    struct buf name = {.max = SIZE_MAX};
    int rc = SQLITE_OK;

    for (uint32_t i = 0; i < b->given.parameters && rc == SQLITE_OK; i++) {
        struct cursor text;
        struct value v = command_parameter(&parameter, &text);

        if (cursor_left(&text) > 0) {
            buf_clear(&name);
            buf_put_zeros(&name, 1);
            buf_put_bytes(&name, text.p, cursor_left(&text));
            buf_put_zeros(&name, 1);
            rc = name.failed != Q_OK ? SQLITE_NOMEM : bind_named(statement, (char *)name.data + 1, &v, bound);
        }
    }
    buf_close(&name);
    return rc;
}

struct named {
    struct cursor name;
    struct value value;
};

static int by_name(const void *a, const void *b)
{
    const struct cursor *x = &((const struct named *)a)->name, *y = &((const struct named *)b)->name;

    return cursor_left(x) != cursor_left(y) ? (cursor_left(x) < cursor_left(y) ? -1 : 1)
                                            : memcmp(x->p, y->p, cursor_left(x));
}

static int by_name_and_place(const void *a, const void *b)
{
    const uint8_t *x = ((const struct named *)a)->name.p, *y = ((const struct named *)b)->name.p;
    int order = by_name(a, b);

    return order != 0 ? order : (x > y) - (x < y);
}

/* Fills SORTED with the named parameters, the last one of each name, and returns how many there are. As for
 * SQLite, a name ends at a NUL. */
static size_t sort_named(const struct sql_bind *b, struct named *sorted)
{
    struct cursor parameter = b->given.parameter;
    size_t count = 0, kept = 0;

    for (uint32_t i = 0; i < b->given.parameters; i++) {
        struct cursor name;
        struct value v = command_parameter(&parameter, &name);

        if (cursor_left(&name) > 0) {
            sorted[count++] =
                (struct named){cursor_of(name.p, strnlen((const char *)name.p, cursor_left(&name))), v};
        }
    }
    qsort(sorted, count, sizeof *sorted, by_name_and_place);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 == count || by_name(&sorted[i], &sorted[i + 1]) != 0) {
            sorted[kept++] = sorted[i];
        }
    }
    return kept;
}

/* As bind_all_named(). SQLite compares a name with all that the statement has, for each sigil; it finds the
 * name of a number about ten times faster. */
static int bind_many_named(const struct sql_bind *b, sqlite3_stmt *statement, bool *bound)
{
    struct named *sorted = malloc(b->given.parameters * sizeof *sorted);

    if (sorted == NULL) {
        return SQLITE_NOMEM;
    }
    size_t count = sort_named(b, sorted);
    int wanted = count > 0 ? sqlite3_bind_parameter_count(statement) : 0, rc = SQLITE_OK;
    for (int at = 1; at <= wanted && rc == SQLITE_OK; at++) {
        const char *name = sqlite3_bind_parameter_name(statement, at);

        if (name != NULL && memchr(sigils, name[0], sizeof sigils) != NULL) {
            const struct named key = {.name = cursor_of(name + 1, strlen(name + 1))};
            const struct named *found = bsearch(&key, sorted, count, sizeof key, by_name);

            bound[at] = found != NULL;
            rc = found != NULL ? sql_bind_value(statement, at, &found->value) : SQLITE_OK;
        }
    }
    free(sorted);
    return rc;
}

static bool next_positional(struct sql_bind *b, struct value *ret_value)
{
    while (b->left > 0) {
        struct cursor name;
        struct value v = command_parameter(&b->next, &name);

        b->left--;
        if (cursor_left(&name) == 0) {
            *ret_value = v;
            return true;
        }
    }
    return false;
}

int sql_bind(struct sql_bind *b, sqlite3_stmt *statement, int *ret_wanted, int *ret_got,
             const char **ret_name)
{
    int wanted = sqlite3_bind_parameter_count(statement);

    if (wanted == 0) {
        return SQLITE_OK;
    }
    /* Parameters count from 1; 0 stands for names that the statement does not have. */
    bool *bound = calloc((size_t)wanted + 1, sizeof *bound);
    if (bound == NULL) {
        return SQLITE_NOMEM;
    }
    bool many = wanted > FEW_PARAMETERS && b->given.parameters > FEW_PARAMETERS;
    int rc = many ? bind_many_named(b, statement, bound) : bind_all_named(b, statement, bound);
    for (int i = 1; i <= wanted && rc == SQLITE_OK; i++) {
        struct value v;

        if (!bound[i]) {
            bound[i] = next_positional(b, &v);
            rc = bound[i] ? sql_bind_value(statement, i, &v) : SQLITE_RANGE;
            *ret_name = bound[i] ? NULL : sqlite3_bind_parameter_name(statement, i);
        }
    }
    if (rc == SQLITE_RANGE) {
        *ret_wanted = wanted;
        *ret_got = 0;
        for (int i = 1; i <= wanted; i++) {
            *ret_got += bound[i];
        }
    }
    free(bound);
    return rc;
}

bool sql_bind_has_more(const struct sql_bind *b)
{
    struct sql_bind rest = *b;
    struct value ignored;

    return next_positional(&rest, &ignored);
}
