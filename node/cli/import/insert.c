#include "node/cli/import/insert.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <math.h>
#include <string.h>

enum { SQL_MAX = 64 * 1024 };

void insert_init(struct insert *in)
{
    *in = (struct insert){0};
    buf_init(&in->rows, INSERT_BODY_MAX);
    buf_init(&in->parameters, INSERT_BODY_MAX);
}

void insert_close(struct insert *in)
{
    buf_close(&in->rows);
    buf_close(&in->parameters);
}

static void drop_rows(struct insert *in)
{
    buf_clear(&in->rows);
    buf_clear(&in->parameters);
    in->count = 0;
}

void insert_begin(struct insert *in, const char *table, const char *const *names, unsigned count,
                  unsigned key, enum insert_conflict conflict)
{
    drop_rows(in);
    in->table = table;
    in->names = names;
    in->columns = count;
    in->key = key;
    in->conflict = conflict;
}

bool insert_is_blob(const char *text, size_t n)
{
    return n >= 3 && n % 2 == 1 && text[0] == 'x' && text[1] == '\'' && text[n - 1] == '\'' &&
           strspn(text + 2, "0123456789abcdefABCDEF") == n - 3;
}

/* x'..' or X'..' around an even number of hex digits, white space around it aside: a blob to rqlite. */
static bool looks_like_blob(const char *p, size_t n)
{
    while (n > 0 && isspace((unsigned char)p[0])) {
        p++;
        n--;
    }
    while (n > 0 && isspace((unsigned char)p[n - 1])) {
        n--;
    }
    return n >= 3 && (p[0] == 'x' || p[0] == 'X') && p[1] == '\'' && p[n - 1] == '\'';
}

static void put_bytes(struct buf *b, const char *p, size_t n)
{
    buf_put_u8(b, '[');
    for (size_t i = 0; i < n; i++) {
        buf_printf(b, "%s%u", i == 0 ? "" : ",", (unsigned char)p[i]);
    }
    buf_put_u8(b, ']');
}

/* False if the text is not UTF-8. */
static bool put_string(struct buf *b, const char *p, size_t n)
{
    json_t *text = json_stringn(p, n);
    size_t most = n * 6 + 2, written;
    uint8_t *to;

    if (text == NULL) {
        return false;
    }
    to = buf_reserve(b, most);
    if (to != NULL) {
        written = json_dumpb(text, (char *)to, most, JSON_ENCODE_ANY | JSON_COMPACT);
        b->len += written;
        b->failed = written == 0 || written > most ? Q_NOMEM : b->failed;
    }
    json_decref(text);
    return true;
}

static void put_real(struct buf *b, double v)
{
    char text[40];

    snprintf(text, sizeof text, "%.17g", v);
    /* A whole number must not become an integer on its way. */
    buf_printf(b, "%s%s", text, strpbrk(text, ".e") == NULL ? ".0" : "");
}

void insert_add(struct insert *in, const struct insert_value *values)
{
    struct buf *p = &in->parameters;

    for (unsigned i = 0; i < in->columns; i++) {
        const struct insert_value *v = &values[i];
        const char *place = "?";

        buf_put_u8(p, ',');
        switch (v->type) {
        case INSERT_NULL: buf_printf(p, "null"); break;
        case INSERT_INTEGER: buf_printf(p, "%" PRId64, v->integer); break;
        case INSERT_REAL:
            put_real(p, isinf(v->real) ? copysign(1, v->real) : v->real);
            place = isinf(v->real) ? "? * 9e999" : place; /* JSON has no infinity */
            break;
        case INSERT_BLOB: put_string(p, v->text, v->len); break;
        case INSERT_TEXT:
            if (looks_like_blob(v->text, v->len) || !put_string(p, v->text, v->len)) {
                put_bytes(p, v->text, v->len);
                place = "CAST(? AS TEXT)";
            }
            break;
        }
        buf_printf(&in->rows, "%s%s", i > 0 ? "," : in->count == 0 ? "(" : ",(", place);
    }
    buf_put_u8(&in->rows, ')');
    in->count++;
}

bool insert_is_full(const struct insert *in, unsigned rows, size_t bytes)
{
    return in->count > 0 &&
           (in->count >= rows || in->parameters.len >= bytes ||
            (size_t)(in->count + 1) * in->columns > INSERT_PARAMETERS_MAX || in->parameters.failed != Q_OK);
}

/* ---- statements ---- */

/* A QUOTE in TEXT is doubled. */
static void put_quoted(struct buf *sql, char quote, const char *text)
{
    buf_put_u8(sql, (uint8_t)quote);
    for (const char *p = text; *p != 0; p++) {
        buf_put_bytes(sql, &quote, *p == quote);
        buf_put_u8(sql, (uint8_t)*p);
    }
    buf_put_u8(sql, (uint8_t)quote);
}

static void put_sql(struct buf *sql, const char *format, va_list args)
{
    for (const char *p = format; *p != 0; p++) {
        if (*p != '%') {
            buf_put_u8(sql, (uint8_t)*p);
            continue;
        }
        switch (*++p) {
        case 'w': put_quoted(sql, '"', va_arg(args, const char *)); break;
        case 'Q': put_quoted(sql, '\'', va_arg(args, const char *)); break;
        case 's': buf_put_text(sql, va_arg(args, const char *)); break;
        case 'd': buf_printf(sql, "%" PRId64, va_arg(args, int64_t)); break;
        default: assert(false);
        }
    }
}

static void put_format(struct buf *sql, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    put_sql(sql, format, args);
    va_end(args);
}

/* Each name but that of column BUT, in FORMAT, which may have it twice; with commas between. */
static void put_names(struct buf *sql, const struct insert *in, unsigned but, const char *format)
{
    const char *comma = "";

    for (unsigned i = 0; i < in->columns; i++) {
        if (i != but) {
            buf_put_text(sql, comma);
            put_format(sql, format, in->names[i], in->names[i]);
            comma = ",";
        }
    }
}

static void put_insert(struct buf *sql, const struct insert *in)
{
    put_format(sql, "INSERT %sINTO %w(", in->conflict == INSERT_REPLACE ? "OR REPLACE " : "", in->table);
    put_names(sql, in, in->columns, "%w");
    buf_put_text(sql, ") VALUES ");
    buf_put_bytes(sql, in->rows.data, in->rows.len);
    if (in->conflict == INSERT_UPDATE) {
        bool updates = in->columns > 1;

        put_format(sql, " ON CONFLICT(%w) DO %s", in->names[in->key], updates ? "UPDATE SET " : "NOTHING");
        if (updates) {
            put_names(sql, in, in->key, "%w=\"excluded\".%w");
        }
    }
}

/* _import_given must not be the name of a table. Comparing whole rows keeps the expression flat, however many
 * columns there are. */
static void put_comparison(struct buf *sql, const struct insert *in)
{
    const char *key = in->names[in->key];

    buf_put_text(sql, "WITH _import_given(");
    put_names(sql, in, in->columns, "%w");
    buf_put_text(sql, ") AS (VALUES ");
    buf_put_bytes(sql, in->rows.data, in->rows.len);
    buf_put_text(sql, ") SELECT count(*),sum(same) FROM (SELECT (");
    put_names(sql, in, in->columns, "old.%w");
    buf_put_text(sql, ") IS (");
    put_names(sql, in, in->columns, "_import_given.%w");
    put_format(sql, ") AS same FROM _import_given CROSS JOIN %w AS old ON old.%w=_import_given.%w)",
               in->table, key, key);
}

/* Appends SQL, which is closed, with its PARAMETERS (NULL: none) to the list of statements in TO. */
static int add_statement(struct buf *to, struct buf *sql, const struct buf *parameters, struct error *e)
{
    int rv = buf_check(sql, "the name of the table or of a column", e);

    to->len -= to->len > 0; /* the list goes on */
    buf_put_text(to, to->len > 0 ? "," : "[");
    buf_put_text(to, parameters != NULL ? "[" : "");
    if (rv == 0 && !put_string(to, (const char *)sql->data, sql->len)) {
        rv = error_set(e, Q_INVALID, "a name is not UTF-8");
    }
    if (parameters != NULL) {
        buf_put_bytes(to, parameters->data, parameters->len);
        buf_put_u8(to, ']');
    }
    buf_put_u8(to, ']');
    buf_close(sql);
    return rv == 0 ? buf_check(to, "a request", e) : rv;
}

int insert_finish(struct insert *in, unsigned parts, struct buf *to, struct error *e)
{
    int rv = buf_check(&in->rows, "the statement", e);

    rv = rv == 0 ? buf_check(&in->parameters, "the values of a request", e) : rv;
    for (unsigned part = INSERT_COMPARISON; rv == 0 && part <= INSERT_ROWS; part *= 2) {
        struct buf sql;

        buf_init(&sql, INSERT_BODY_MAX);
        if ((parts & part) != 0) {
            (part == INSERT_COMPARISON ? put_comparison : put_insert)(&sql, in);
            rv = add_statement(to, &sql, &in->parameters, e);
        }
    }
    drop_rows(in);
    return rv;
}

int insert_statement(struct buf *to, struct error *e, const char *format, va_list args)
{
    struct buf sql;

    buf_init(&sql, SQL_MAX);
    put_sql(&sql, format, args);
    return add_statement(to, &sql, NULL, e);
}
