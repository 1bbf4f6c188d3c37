#include "cli/import/value_rows.h"

#include <math.h>
#include <sodium.h>
#include <string.h>

#include "cli/common/json_text.h"
#include "cli/common/memory.h"

enum { BATCH_BYTES = 256 * 1024 };

void value_rows_close(struct value_rows *r)
{
    buf_close(&r->places);
    json_decref(r->parameters);
    *r = (struct value_rows){0};
}

void value_rows_begin(struct value_rows *r)
{
    if (r->count == 0) {
        buf_init(&r->places, INSERT_BODY_MAX);
        r->parameters = memory_or_end(json_pack("[n]"));
    }
    buf_put_text(&r->places, r->count++ == 0 ? "(" : "),(");
    r->columns = 0;
}

/* Adds a value to the current row: PLACE, such as "?", goes into the SQL, and PARAMETER is bound to it. Takes
 * ownership of PARAMETER. */
static void put_value_rows(struct value_rows *r, const char *place, json_t *parameter)
{
    buf_put_bytes(&r->places, ",", r->columns++ > 0);
    buf_put_text(&r->places, place);
    r->bytes += json_string_length(parameter);
    done_or_end(json_array_append_new(r->parameters, parameter) == 0);
}

void value_rows_put_integer(struct value_rows *r, int64_t integer)
{
    put_value_rows(r, "?", json_integer(integer));
}

/* A text is sent as a blob and cast back if it is not UTF-8, which JSON requires, or if it looks like x'00',
 * which a node takes for a blob. The unary + keeps SQLite from applying the CAST's affinity to the other rows
 * of the VALUES clause. */
void value_rows_put_text(struct value_rows *r, const char *p, size_t n)
{
    bool looks_like_blob = n > 0 && (memmem(p, n, "x'", 2) != NULL || memmem(p, n, "X'", 2) != NULL);
    const char *bytes = n > 0 ? p : "";
    json_t *text = looks_like_blob ? NULL : json_stringn(bytes, n);

    if (text != NULL) {
        put_value_rows(r, "?", text);
        return;
    }
    char *hex = memory_or_end(malloc(2 * n + 1));
    put_value_rows(r, "+CAST(? AS TEXT)",
                   json_sprintf("x'%s'", sodium_bin2hex(hex, 2 * n + 1, (const uint8_t *)p, n)));
    free(hex);
}

void value_rows_put(struct value_rows *r, const struct insert_value *value)
{
    switch (value->type) {
    case INSERT_NULL: put_value_rows(r, "?", json_null()); break;
    case INSERT_INTEGER: value_rows_put_integer(r, value->integer); break;
    case INSERT_TEXT: value_rows_put_text(r, value->text, value->len); break;
    case INSERT_BLOB: put_value_rows(r, "?", json_stringn(value->text, value->len)); break;
    case INSERT_REAL:
        /* Send an infinity as 1 or -1 and multiply it by 9e999 in SQL, because JSON has no infinity. */
        put_value_rows(r, isinf(value->real) ? "? * 9e999" : "?",
                       json_real(isinf(value->real) ? copysign(1, value->real) : value->real));
        break;
    }
}

bool value_rows_is_full(const struct value_rows *r)
{
    return r->count >= VALUE_ROWS_MAX || r->bytes >= BATCH_BYTES ||
           (r->count + 1) * r->columns > INSERT_PARAMETERS_MAX;
}

int value_rows_finish(struct value_rows *r, const struct buf *before, const struct buf *behind,
                      struct buf *body, struct error *e)
{
    struct buf sql = {.max = SIZE_MAX};

    buf_put_bytes(&sql, before->data, before->len);
    buf_put_text(&sql, "VALUES ");
    buf_put_bytes(&sql, r->places.data, r->places.len);
    buf_put_u8(&sql, ')');
    buf_put_bytes(&sql, behind->data, behind->len);
    done_or_end(sql.failed == Q_OK && r->places.failed == Q_OK && before->failed == Q_OK &&
                behind->failed == Q_OK);
    int rv = json_array_set_new(r->parameters, 0, json_stringn((const char *)sql.data, sql.len)) == 0
                 ? 0
                 : error_set(e, Q_INVALID, "a name is not UTF-8");
    /* Remove the closing bracket of the request's JSON array, to append another statement. */
    body->len -= body->len > 0;
    buf_put_u8(body, body->len > 0 ? ',' : '[');
    json_text_put(body, r->parameters);
    buf_put_u8(body, ']');
    buf_close(&sql);
    value_rows_close(r);
    if (rv != 0) {
        return rv;
    }
    return buf_check(body, "a request", e);
}
