#include "http/server/framing.h"

#include <string.h>

#include "base/hex.h"

bool framing_is_token(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           (c != '\0' && strchr("-!#$%&'*+.^_`|~", c) != NULL);
}

static bool is_text(uint8_t c)
{
    return c == '\t' || (c >= ' ' && c != 0x7f);
}

/* Expects C to be the CR that ends a line. NEXT_LINE is the state after the LF. */
static enum framing_state end_line(struct framing *f, uint8_t c, enum framing_state next_line)
{
    f->next_line = next_line;
    return c == '\r' ? FRAMING_LINE_FEED : FRAMING_BAD;
}

static enum framing_state end_request_line(struct framing *f, uint8_t c)
{
    bool is_other_word = f->version[0] == 'H' && f->version[6] == '.' && memcmp(f->version, "HTTP/", 5) != 0;
    return is_other_word ? FRAMING_BAD : end_line(f, c, FRAMING_FIELD);
}

/* Returns the next state for the byte C, which follows the size of a chunk or one of its extensions. */
static enum framing_state end_extension(struct framing *f, uint8_t c)
{
    if (c == ';') {
        return FRAMING_EXTENSION;
    }
    return end_line(f, c, f->left > 0 ? FRAMING_DATA : FRAMING_FIELD);
}

/* Reads one byte of a chunk's size. The parser itself refuses a size without digits, or with too many. */
static enum framing_state in_size(struct framing *f, uint8_t c)
{
    int digit = hex_digit(c);

    if (digit < 0) {
        return end_extension(f, c);
    }
    f->left = f->left << 4 | (uint64_t)digit;
    return FRAMING_SIZE;
}

static enum framing_state in_extension_name(struct framing *f, uint8_t c)
{
    if (framing_is_token(c)) {
        return FRAMING_EXTENSION_NAME;
    }
    return c == '=' ? FRAMING_EXTENSION_VALUE : end_extension(f, c);
}

static enum framing_state in_extension_value(struct framing *f, uint8_t c)
{
    if (framing_is_token(c)) {
        return FRAMING_EXTENSION_VALUE;
    }
    return c == '"' ? FRAMING_QUOTED : end_extension(f, c);
}

static enum framing_state in_quotes(uint8_t c)
{
    switch (c) {
    case '"': return FRAMING_EXTENSION_END;
    case '\\': return FRAMING_ESCAPED;
    default: return is_text(c) ? FRAMING_QUOTED : FRAMING_BAD;
    }
}

/* Returns the next state for the input byte C, at which the fast path take_run() has stopped. */
static enum framing_state state_behind(struct framing *f, uint8_t c)
{
    switch (f->state) {
    case FRAMING_REQUEST_LINE: return end_request_line(f, c);
    case FRAMING_FIELD: return framing_is_token(c) ? FRAMING_NAME : end_line(f, c, FRAMING_END);
    case FRAMING_NAME: return c == ':' ? FRAMING_VALUE : FRAMING_BAD;
    case FRAMING_VALUE: return end_line(f, c, FRAMING_FIELD);
    case FRAMING_LINE_FEED: return c == '\n' ? f->next_line : FRAMING_BAD;
    case FRAMING_SIZE: return in_size(f, c);
    case FRAMING_EXTENSION: return framing_is_token(c) ? FRAMING_EXTENSION_NAME : FRAMING_BAD;
    case FRAMING_EXTENSION_NAME: return in_extension_name(f, c);
    case FRAMING_EXTENSION_VALUE: return in_extension_value(f, c);
    case FRAMING_QUOTED: return in_quotes(c);
    case FRAMING_ESCAPED: return is_text(c) ? FRAMING_QUOTED : FRAMING_BAD;
    case FRAMING_EXTENSION_END: return end_extension(f, c);
    case FRAMING_DATA: return end_line(f, c, FRAMING_SIZE);
    case FRAMING_BODY:
    case FRAMING_END:
    case FRAMING_BAD: break;
    }
    return FRAMING_BAD;
}

/* The fast path for most bytes: returns how many of the N bytes leave the state unchanged. */
static size_t take_run(struct framing *f, const uint8_t *p, size_t n)
{
    size_t run = 0;

    if (f->state == FRAMING_VALUE) {
        while (run < n && is_text(p[run])) {
            run++;
        }
    } else if (f->state == FRAMING_NAME) {
        while (run < n && framing_is_token(p[run])) {
            run++;
        }
    } else if (f->state == FRAMING_REQUEST_LINE) {
        while (run < n && p[run] != '\r' && p[run] != '\n') {
            run++;
        }
        size_t last = run < sizeof f->version ? run : sizeof f->version;
        memmove(f->version, f->version + last, sizeof f->version - last);
        memcpy(f->version + sizeof f->version - last, p + run - last, last);
    } else if (f->state == FRAMING_DATA) {
        run = f->left < n ? (size_t)f->left : n;
        f->left -= run;
    }
    return run;
}

size_t framing_take(struct framing *f, const uint8_t *p, size_t n)
{
    size_t at = f->state == FRAMING_BODY ? n : 0;

    while (at < n && f->state != FRAMING_END) {
        at += take_run(f, p + at, n - at);
        if (at == n) {
            break;
        }
        f->state = state_behind(f, p[at]);
        if (f->state == FRAMING_BAD) {
            break;
        }
        at++;
    }
    return at;
}
