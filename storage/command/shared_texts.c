#include "storage/command/shared_texts.h"

#include <xxhash.h>

enum { LENGTH_BYTES = 4 };

static bool is_at(const struct buf *out, size_t at, const struct cursor *sql)
{
    size_t n = cursor_left(sql);

    return at > 0 && n > LENGTH_BYTES && out->len <= UINT32_MAX && at + n <= out->len &&
           memcmp(out->data + at, sql->p, n) == 0;
}

void shared_texts_put(struct shared_texts *texts, struct buf *out, struct cursor statement)
{
    const struct command_sql text = command_statement(&statement);
    size_t n = cursor_left(&text.sql);
    uint32_t *at = &texts->at[XXH3_64bits(text.sql.p, n) % SHARED_TEXTS_KEPT];

    if (is_at(out, *at, &text.sql)) {
        uint32_t distance = (uint32_t)(out->len - *at);

        buf_put_u32(out, (uint32_t)n | COMMAND_SHARED_TEXT);
        buf_put_u32(out, distance);
    } else {
        *at = (uint32_t)(out->len + LENGTH_BYTES);
        buf_put_blob(out, text.sql.p, n);
    }
    buf_put_u32(out, text.parameters);
    buf_put_bytes(out, text.parameter.p, (size_t)(statement.p - text.parameter.p));
}
