#include "library/rows.h"

#include <stdlib.h>
#include <xxhash.h>

#include "storage/command/value_read.h"

enum { ALIGNMENT = 8 /* each value is aligned, because programs cast blobs to arrays of numbers */ };

static bool get_piece(struct result_spill *spill, uint64_t at, size_t n, struct cursor *ret_bytes)
{
    struct rows *r = CONTAINER_OF(spill, struct rows, spill);

    if (r->file == NULL || caller_file_read(r->file, at, n, &r->piece, r->failed) != 0) {
        return false;
    }
    *ret_bytes = cursor_of(r->piece.data, r->piece.len);
    return true;
}

void rows_init(struct rows *r)
{
    const struct buf empty = {.max = SIZE_MAX};

    *r = (struct rows){.header = empty, .items = empty, .piece = empty, .row = empty, .spill.get = get_piece};
}

static void drop_columns(struct rows *r)
{
    for (uint32_t i = 0; i < r->columns; i++) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): without the array there are no columns */
        free(r->column[i].name);
        free(r->column[i].declared);
    }
    free(r->column);
    r->column = NULL;
    r->columns = 0;
    buf_close(&r->header);
}

void rows_drop(struct rows *r)
{
    r->has_row = false;
    r->left = cursor_of(NULL, 0);
    result_spill_rewind(&r->spill);
    buf_close(&r->items);
    buf_close(&r->piece);
    buf_close(&r->row);
    caller_file_release(r->file);
    r->file = NULL;
}

void rows_close(struct rows *r)
{
    rows_drop(r);
    drop_columns(r);
}

static char *next_text(struct cursor *c)
{
    struct cursor text = cursor_blob(c);

    return cursor_left(&text) > 0 ? strndup((const char *)text.p, cursor_left(&text)) : strdup("");
}

int rows_set_columns(struct rows *r, const struct result_sql *item, struct error *e)
{
    struct cursor c = item->column;
    size_t n = item->columns > 0 ? cursor_left(&c) : 0;

    if (n == r->header.len && (n == 0 || memcmp(c.p, r->header.data, n) == 0)) {
        return 0;
    }
    drop_columns(r);
    buf_put_bytes(&r->header, c.p, n);
    r->column = calloc((size_t)item->columns + 1, sizeof *r->column);
    bool whole = r->column != NULL && r->header.failed == Q_OK;
    while (whole && r->columns < item->columns) {
        struct rows_column *column = &r->column[r->columns++];

        column->name = next_text(&c);
        column->declared = next_text(&c);
        whole = column->name != NULL && column->declared != NULL;
    }
    if (!whole) {
        drop_columns(r);
        return error_set(e, Q_NOMEM, "out of memory for the columns of a result");
    }
    return 0;
}

int rows_open(struct rows *r, struct cursor items, struct caller_file *file, struct error *e)
{
    struct result_sql item, last = {.columns = 0};
    struct cursor rows = cursor_of(NULL, 0);

    rows_drop(r);
    while (result_next_item(&items, &item)) {
        const uint8_t *first = items.p;

        result_skip_rows(&items, &item);
        if (item.item == RESULT_ROWS) {
            last = item;
            rows = cursor_of(first, (size_t)(items.p - first));
        }
    }
    TRY(result_check(&items, e));
    TRY(rows_set_columns(r, &last, e));
    r->hash = XXH3_64bits(r->header.data, r->header.len);
    if (cursor_left(&rows) == 0) {
        return 0;
    }
    buf_put_bytes(&r->items, rows.p, cursor_left(&rows));
    r->left = cursor_of(r->items.data, r->items.len);
    r->file = file != NULL ? caller_file_hold(file) : NULL;
    return buf_check(&r->items, "the result", e);
}

int rows_append(struct rows *r, struct buf *bytes, struct caller_file *file, struct error *e)
{
    assert(r->file == NULL && !r->has_row);
    r->file = file;
    if (r->items.len == 0) {
        r->items = *bytes;
        r->items.max = SIZE_MAX;
        buf_init(bytes, 0);
    } else {
        r->items.len--; /* the end of the earlier rows */
        buf_put_bytes(&r->items, bytes->data, bytes->len);
        buf_close(bytes);
    }
    r->left = cursor_of(r->items.data, r->items.len);
    return buf_check(&r->items, "the result", e);
}

/* Returns the bytes that the value V needs in the copy of its row, including a NUL and padding. Only a text
 * or blob needs any. */
static size_t room_for(const struct value *v)
{
    return v->type == VALUE_TEXT || v->type == VALUE_BLOB
               ? (cursor_left(&v->bytes) / ALIGNMENT + 1) * ALIGNMENT
               : 0;
}

/* Reads one row. Copies its texts and blobs, because they have no terminating NUL in a result. */
static int read_row(struct rows *r, struct cursor *c, struct error *e)
{
    const uint8_t *first = c->p;
    size_t bytes = 1;

    for (uint32_t i = 0; i < r->columns; i++) {
        value_read(c, &r->column[i].value);
        bytes += room_for(&r->column[i].value);
    }
    TRY(result_check(c, e));
    r->hash = XXH3_64bits_withSeed(first, (size_t)(c->p - first), r->hash);
    buf_clear(&r->row);
    uint8_t *to = buf_reserve(&r->row, bytes);
    for (uint32_t i = 0; to != NULL && i < r->columns; i++) {
        struct value *v = &r->column[i].value;
        size_t n = cursor_left(&v->bytes), room = room_for(v);

        if (room > 0) {
            memcpy(to, v->bytes.p, n);
            to[n] = 0;
            v->bytes.p = to;
            v->bytes.end = to + n;
            to += room;
        }
    }
    return buf_check(&r->row, "a row", e);
}

int rows_next(struct rows *r, struct error *e)
{
    if (cursor_left(&r->left) == 0) {
        rows_drop(r);
        return 0;
    }
    e->code = Q_OK;
    r->failed = e;
    struct cursor *c = result_spill_next(&r->spill, &r->left);
    bool found = result_next_row(c);
    int rv = 0;

    if (found) {
        rv = read_row(r, c, e);
    } else if (c->bad) {
        rv = e->code != Q_OK ? (int)e->code : result_check(c, e);
    }
    r->failed = NULL;
    r->has_row = found && rv == 0;
    if (!r->has_row) {
        rows_drop(r);
    }
    return rv;
}

bool rows_hash(struct rows *r, bool reads_file, uint64_t *ret_hash)
{
    struct cursor left = r->left, *c = &left;
    uint64_t hash = r->hash;

    if (r->file != NULL && !reads_file) {
        return false;
    }
    while (cursor_left(&left) > 0 && result_next_row(c = result_spill_next(&r->spill, &left))) {
        const uint8_t *first = c->p;

        for (uint32_t i = 0; i < r->columns; i++) {
            value_get(c);
        }
        hash = XXH3_64bits_withSeed(first, (size_t)(c->p - first), hash);
    }
    bool is_whole = !c->bad;
    result_spill_rewind(&r->spill);
    *ret_hash = hash;
    return is_whole;
}
