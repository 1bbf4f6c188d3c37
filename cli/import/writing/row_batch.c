#include "cli/import/writing/row_batch.h"

#include "clients/c/memory.h"

enum { RUNS_IN_ORDER = 16 };

/* The header of each row in b->rows. The column names follow, unless an earlier row has the same names. Then
 * come the values, encoded as in a command (storage/command/command.h). */
struct row_head {
    /* The table and conflict handling of the row's INSERT; column names and values are stored separately. */
    struct insert like;
    uint64_t line;
    size_t names_at, names_len, values_at, values_len;
};

void row_batch_close(struct row_batch *b)
{
    buf_close(&b->rows);
    *b = (struct row_batch){0};
}

void row_batch_clear(struct row_batch *b)
{
    buf_clear(&b->rows);
    *b = (struct row_batch){.rows = b->rows};
}

/* Returns the header of the row at offset *AT, and moves *AT to the next row. */
static struct row_head take_head(const struct row_batch *b, size_t *at)
{
    struct row_head head;

    memcpy(&head, b->rows.data + *at, sizeof head);
    *at = head.values_at + head.values_len;
    return head;
}

static bool has_names(const struct row_batch *b, const struct row_head *head, const struct insert *like)
{
    return head->like.columns == like->columns && head->like.kept == like->kept &&
           memcmp(b->rows.data + head->names_at, like->names, head->names_len) == 0;
}

/* Returns the offset in b->rows at which the column names of the given INSERT are already stored, or 0 if
 * they are not. */
static size_t find_names(const struct row_batch *b, const struct insert *like)
{
    for (size_t at = 0; at < b->rows.len;) {
        const struct row_head head = take_head(b, &at);

        if (has_names(b, &head, like)) {
            return head.names_at;
        }
    }
    return 0;
}

void row_batch_add(struct row_batch *b, const struct insert *like, const struct insert_value *values,
                   uint64_t line)
{
    size_t at = b->rows.len, names_at = find_names(b, like);
    struct row_head head = {
        .like = *like, .line = line, .names_len = (like->columns + like->kept) * sizeof *like->names};

    b->rows.max = SIZE_MAX;
    buf_put_zeros(&b->rows, sizeof head);
    if (names_at == 0) {
        names_at = b->rows.len;
        buf_put_bytes(&b->rows, like->names, head.names_len);
    }
    b->runs += names_at != b->names_at;
    head.names_at = b->names_at = names_at;
    head.values_at = b->rows.len;
    insert_put_values(&b->rows, values, like->columns);
    head.values_len = b->rows.len - head.values_at;
    done_or_end(b->rows.failed == Q_OK);
    memcpy(b->rows.data + at, &head, sizeof head);
    b->values += like->columns;
    b->count++;
}

uint64_t row_batch_line(const struct row_batch *b, unsigned row)
{
    size_t at = 0;

    for (unsigned i = 0; i < row; i++) {
        take_head(b, &at);
    }
    return take_head(b, &at).line;
}

/* Appends the INSERT statements for a range of rows. If ONLY is not 0, includes only the rows whose list of
 * column names is stored at that offset in b->rows. */
static int put_rows(const struct row_batch *b, struct row_range range, size_t only, unsigned parts,
                    struct buf *to, struct error *e)
{
    const char *names[INSERT_COLUMNS_MAX];
    struct insert in;
    size_t at = 0, names_at = 0;
    int rv = 0;

    insert_init(&in);
    for (unsigned i = 0; rv == 0 && i < range.end; i++) {
        const struct row_head head = take_head(b, &at);

        if (i < range.first || (only != 0 && head.names_at != only)) {
            continue;
        }
        if (in.count > 0 && (range.apart || head.names_at != names_at)) {
            rv = insert_finish(&in, parts, to, e);
        }
        if (head.names_at != names_at) {
            names_at = head.names_at;
            memcpy(names, b->rows.data + names_at, head.names_len);
            insert_begin(&in, head.like.table, names, head.like.columns, head.like.key, head.like.conflict);
            in.kept = head.like.kept;
        }
        buf_put_bytes(&in.values, b->rows.data + head.values_at, head.values_len);
        in.count++;
    }
    if (rv == 0 && in.count > 0) {
        rv = insert_finish(&in, parts, to, e);
    }
    insert_close(&in);
    return rv;
}

int row_batch_put(const struct row_batch *b, struct row_range range, unsigned parts, struct buf *to,
                  struct error *e)
{
    int rv = 0;

    if (b->runs <= RUNS_IN_ORDER || range.apart || range.end - range.first < b->count ||
        take_head(b, &(size_t){0}).like.conflict != INSERT_UPDATE) {
        return put_rows(b, range, 0, parts, to, e);
    }
    for (size_t at = 0, last = 0; rv == 0 && at < b->rows.len;) {
        size_t names_at = take_head(b, &at).names_at;

        /* Detect the first row with each list of column names. Each list is stored once, with that row, so
         * its offset in b->rows is higher than those of all lists seen before. */
        if (names_at > last) {
            last = names_at;
            rv = put_rows(b, range, names_at, parts, to, e);
        }
    }
    return rv;
}
