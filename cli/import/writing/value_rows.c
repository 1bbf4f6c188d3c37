#include "cli/import/writing/value_rows.h"

enum { BATCH_BYTES = 256 * 1024 };

void value_rows_close(struct value_rows *r)
{
    buf_close(&r->values);
    *r = (struct value_rows){0};
}

void value_rows_begin(struct value_rows *r)
{
    if (r->count++ == 0) {
        buf_init(&r->values, INSERT_BODY_MAX);
    }
    r->columns = 0;
}

void value_rows_put(struct value_rows *r, const struct insert_value *value)
{
    insert_put_values(&r->values, value, 1);
    r->columns++;
    r->bytes += value->type == INSERT_TEXT || value->type == INSERT_BLOB ? value->len : 0;
}

void value_rows_put_integer(struct value_rows *r, int64_t integer)
{
    value_rows_put(r, &(struct insert_value){.type = INSERT_INTEGER, .integer = integer});
}

void value_rows_put_text(struct value_rows *r, const char *p, size_t n)
{
    value_rows_put(r, &(struct insert_value){.type = INSERT_TEXT, .text = p, .len = n});
}

bool value_rows_is_full(const struct value_rows *r)
{
    return r->count >= VALUE_ROWS_MAX || r->bytes >= BATCH_BYTES ||
           (r->count + 1) * r->columns > INSERT_PARAMETERS_MAX;
}

int value_rows_finish(struct value_rows *r, const struct buf *before, const struct buf *behind,
                      struct buf *body, struct error *e)
{
    const struct insert rows = {.values = r->values, .columns = r->columns, .count = r->count};
    int rv = insert_put_between(&rows, before, behind, body, e);

    value_rows_close(r);
    return rv;
}
