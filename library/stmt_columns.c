/* The functions of quorate.h that give the columns of a statement and the values of its row, with the
 * conversions of SQLite. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "env/thread_state.h"
#include "library/stmt.h"

int quorate_column_count(struct quorate_stmt *s)
{
    return s != NULL ? (int)stmt_rows(s)->columns : 0;
}

int quorate_data_count(struct quorate_stmt *s)
{
    return s != NULL && stmt_rows(s)->has_row ? quorate_column_count(s) : 0;
}

/* Returns the column with this index, or NULL if S has none. */
static struct rows_column *column_of(struct quorate_stmt *s, int column)
{
    return column >= 0 && column < quorate_column_count(s) ? &stmt_rows(s)->column[column] : NULL;
}

const char *quorate_column_name(struct quorate_stmt *s, int column)
{
    const struct rows_column *c = column_of(s, column);

    return c != NULL ? c->name : NULL;
}

const char *quorate_column_decltype(struct quorate_stmt *s, int column)
{
    const struct rows_column *c = column_of(s, column);

    return c != NULL && c->declared[0] != '\0' ? c->declared : NULL;
}

static inline const struct value *value_of(struct quorate_stmt *s, int column)
{
    static const struct value null = {.type = VALUE_NULL};
    const struct rows *r = s != NULL ? stmt_rows(s) : NULL;

    return r != NULL && r->has_row && (uint32_t)column < r->columns ? &r->column[column].value : &null;
}

int quorate_column_type(struct quorate_stmt *s, int column)
{
    static const int types[] = {
        [VALUE_NULL] = QUORATE_COLUMN_NULL,  [VALUE_INTEGER] = QUORATE_COLUMN_INTEGER,
        [VALUE_REAL] = QUORATE_COLUMN_FLOAT, [VALUE_TEXT] = QUORATE_COLUMN_TEXT,
        [VALUE_BLOB] = QUORATE_COLUMN_BLOB,
    };

    return types[value_of(s, column)->type];
}

static long long integer_of_real(double real)
{
    const double limit = 0x1p63;

    if (real >= limit) {
        return INT64_MAX;
    }
    return real > -limit ? (long long)real : INT64_MIN;
}

long long quorate_column_int64(struct quorate_stmt *s, int column)
{
    const struct value *v = value_of(s, column);

    switch (v->type) {
    case VALUE_INTEGER: return v->integer;
    case VALUE_REAL: return integer_of_real(v->real);
    case VALUE_TEXT:
    case VALUE_BLOB: return strtoll((const char *)v->bytes.p, NULL, 10);
    default: return 0;
    }
}

int quorate_column_int(struct quorate_stmt *s, int column)
{
    return (int)quorate_column_int64(s, column);
}

/* Converts TEXT to a real as SQLite does. strtod() alone would also accept "0x1", "inf" and "nan", which are
 * 0 for SQLite. */
static double real_of_text(const char *text)
{
    const char *digits = text + strspn(text, " \t\n\v\f\r");
    struct thread_state state;

    digits += *digits == '+' || *digits == '-';
    if (strspn(digits, ".0123456789") == 0 || (digits[0] == '0' && (digits[1] == 'x' || digits[1] == 'X'))) {
        return 0;
    }
    thread_state_enter(&state);
    double real = strtod(text, NULL);
    thread_state_leave(&state);
    return real;
}

double quorate_column_double(struct quorate_stmt *s, int column)
{
    const struct value *v = value_of(s, column);

    switch (v->type) {
    case VALUE_INTEGER: return (double)v->integer;
    case VALUE_REAL: return v->real;
    case VALUE_TEXT:
    case VALUE_BLOB: return real_of_text((const char *)v->bytes.p);
    default: return 0;
    }
}

/* Returns the column's value as bytes with a NUL after them. The pointer is NULL for an SQL NULL. */
static struct cursor bytes_of(struct quorate_stmt *s, int column)
{
    const struct value *v = value_of(s, column);
    struct thread_state state;

    if (v->type != VALUE_INTEGER && v->type != VALUE_REAL) {
        return v->type != VALUE_NULL ? v->bytes : cursor_of(NULL, 0);
    }
    struct rows_column *c = &stmt_rows(s)->column[column];
    if (v->type == VALUE_INTEGER) {
        snprintf(c->digits, sizeof c->digits, "%" PRId64, v->integer);
    } else {
        thread_state_enter(&state);
        sqlite_text_of_real(v->real, c->digits);
        thread_state_leave(&state);
    }
    return cursor_of(c->digits, strlen(c->digits));
}

const unsigned char *quorate_column_text(struct quorate_stmt *s, int column)
{
    const struct value *v = value_of(s, column);

    return v->type == VALUE_TEXT ? v->bytes.p : bytes_of(s, column).p;
}

const void *quorate_column_blob(struct quorate_stmt *s, int column)
{
    struct cursor bytes = bytes_of(s, column);

    return cursor_left(&bytes) > 0 ? bytes.p : NULL;
}

int quorate_column_bytes(struct quorate_stmt *s, int column)
{
    struct cursor bytes = bytes_of(s, column);

    return (int)cursor_left(&bytes);
}
