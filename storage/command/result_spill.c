#include "storage/command/result_spill.h"

#include "storage/command/result.h"

void result_spill_begin(struct result_spill *s, struct buf *result)
{
    if (s != NULL) {
        s->rows_at = result->len;
        s->max = result->max;
        result->max += RESULT_ROW_MAX;
    }
}

static void restore_limit(const struct result_spill *s, struct buf *result)
{
    result->max = s->max;
    if (result->failed == Q_OK && result->len > result->max) {
        result->failed = Q_TOO_BIG;
    }
}

/* Returns false if the rows stay in the result; so do all further rows of this item. */
static bool spill_rows(struct result_spill *s, struct buf *result)
{
    size_t n = result->len - s->rows_at;
    uint64_t at;

    if (result->failed != Q_OK || result->max == s->max || n == 0) {
        return false;
    }
    if (!s->put(s, result->data + s->rows_at, n, &at)) {
        restore_limit(s, result);
        return false;
    }
    result->len = s->rows_at;
    buf_put_u8(result, RESULT_SPILLED);
    buf_put_u64(result, at);
    buf_put_u64(result, n);
    s->rows_at = result->len;
    return true;
}

bool result_spill_row(struct result_spill *s, struct buf *result)
{
    return s != NULL && result->len - s->rows_at >= RESULT_PIECE_BYTES && spill_rows(s, result) && s->renews;
}

void result_spill_end(struct result_spill *s, struct buf *result)
{
    if (s == NULL) {
        return;
    }
    if (result->len >= RESULT_PIECE_BYTES) { /* many small items add up, too */
        spill_rows(s, result);
    }
    if (result->failed == Q_OK) {
        restore_limit(s, result);
    }
}

struct cursor *result_spill_next(struct result_spill *s, struct cursor *result)
{
    if (s == NULL) {
        return result;
    }
    result->bad = result->bad || s->piece.bad;
    if (!result->bad && cursor_left(&s->piece) == 0 && cursor_left(result) > 0 &&
        *result->p == RESULT_SPILLED) {
        cursor_u8(result);
        uint64_t at = cursor_u64(result), n = cursor_u64(result);
        result->bad = result->bad || !s->get(s, at, (size_t)n, &s->piece);
    }
    return !result->bad && cursor_left(&s->piece) > 0 ? &s->piece : result;
}

void result_spill_rewind(struct result_spill *s)
{
    if (s != NULL) {
        s->piece = cursor_of(NULL, 0);
    }
}
