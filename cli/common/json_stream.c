#include "cli/common/json_stream.h"

#include <stdlib.h>

static inline int json_stream_take(struct json_stream *s)
{
    int c = getc_unlocked(s->from);

    s->line += c == '\n';
    s->bytes += c != EOF;
    return c;
}

static bool is_space(int c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static void put_back(struct json_stream *s, int c)
{
    s->line -= c == '\n';
    s->bytes -= c != EOF;
    ungetc(c, s->from);
}

int json_stream_next(struct json_stream *s)
{
    int c;

    do {
        c = json_stream_take(s);
    } while (is_space(c));
    return c;
}

int json_stream_peek(struct json_stream *s)
{
    int c = json_stream_next(s);

    put_back(s, c);
    return c;
}

/* Appends C to TO, unless TO is NULL. If TO is full, pushes C back to the stream and returns false. */
static inline bool json_stream_put(struct json_stream *s, struct buf *to, int c)
{
    if (to != NULL && to->len < to->cap) {
        to->data[to->len++] = (uint8_t)c;
    } else if (to != NULL) {
        buf_put_u8(to, (uint8_t)c);
        if (to->failed != Q_OK) {
            put_back(s, c);
            return false;
        }
    }
    return true;
}

static bool ends_escaped(const char *piece, size_t n)
{
    size_t backslashes = 0;

    while (backslashes + 1 < n && piece[n - 2 - backslashes] == '\\') {
        backslashes++;
    }
    return backslashes % 2 == 1;
}

bool json_stream_trusted_string(struct json_stream *s, struct buf *to)
{
    char *piece = NULL;
    size_t room = 0;
    ssize_t n;

    do {
        n = getdelim(&piece, &room, '"', s->from);
        if (to != NULL && n > 0) {
            buf_put_bytes(to, piece, (size_t)n);
        }
    } while (n > 0 && ends_escaped(piece, (size_t)n));
    free(piece);
    return n > 0;
}

/* Reads the rest of a string whose opening quote is already read. */
static bool read_string(struct json_stream *s, struct buf *to)
{
    for (bool escaped = false;;) {
        int c = json_stream_take(s);
        if (c == EOF || !json_stream_put(s, to, c) || c == '\n') {
            return false;
        }
        if (c == '"' && !escaped) {
            return true;
        }
        escaped = c == '\\' && !escaped;
    }
}

bool json_stream_value(struct json_stream *s, struct buf *to)
{
    static const bool is_special[UINT8_MAX + 1] = {['"'] = 1, ['{'] = 1, ['['] = 1, ['}'] = 1, [']'] = 1};
    size_t depth = 0;

    if (to != NULL) {
        buf_clear(to);
    }
    for (int c = json_stream_next(s); c != EOF; c = json_stream_take(s)) {
        /* A number, true, false or null ends at the next comma or closing bracket. */
        if (depth == 0 && (c == ',' || c == '}' || c == ']')) {
            put_back(s, c);
            return true;
        }
        if (!json_stream_put(s, to, c)) {
            return false;
        }
        if (!is_special[c]) {
            continue;
        }
        if (c == '"' && !(s->is_trusted ? json_stream_trusted_string(s, to) : read_string(s, to))) {
            return false;
        }
        depth += c == '{' || c == '[';
        depth -= c == '}' || c == ']';
        if (depth == 0) {
            return true;
        }
    }
    return false;
}

bool json_stream_name(struct json_stream *s, struct buf *to)
{
    return json_stream_peek(s) == '"' && json_stream_value(s, to) && json_stream_next(s) == ':';
}
