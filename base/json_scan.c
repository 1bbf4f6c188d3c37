#include "base/json_scan.h"

#include <ctype.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "base/utf8.h"

enum { ESCAPE_BYTES = 6, REPLACEMENT_CHARACTER = 0xfffd };

/* ---- tokens: each function returns the end of the one that begins at P ---- */

static bool is_space(uint8_t c)
{
    return c <= ' ' && (c == ' ' || c == '\t' || c == '\r' || c == '\n');
}

static bool is_digit_at(const uint8_t *p, const uint8_t *end)
{
    return p < end && *p >= '0' && *p <= '9';
}

static const uint8_t *digits_end(const uint8_t *p, const uint8_t *end)
{
    while (is_digit_at(p, end)) {
        p++;
    }
    return p;
}

/* Takes as much as makes a valid number. Returns NULL if no number begins at P. */
static const uint8_t *number_end(const uint8_t *p, const uint8_t *end)
{
    p += *p == '-';
    if (!is_digit_at(p, end)) {
        return NULL;
    }
    p = *p == '0' ? p + 1 : digits_end(p, end);
    if (p < end && *p == '.' && is_digit_at(p + 1, end)) {
        p = digits_end(p + 1, end);
    }
    if (end - p > 1 && (*p == 'e' || *p == 'E')) {
        const uint8_t *exponent = p + 1 + (p[1] == '+' || p[1] == '-');

        p = is_digit_at(exponent, end) ? digits_end(exponent, end) : p;
    }
    return p;
}

/* Looks only for the closing quote. Returns END if there is none. */
static inline const uint8_t *string_end(const uint8_t *p, const uint8_t *end)
{
    size_t backslashes;

    do {
        p = memchr(p + 1, '"', (size_t)(end - p - 1));
        if (p == NULL) {
            return end;
        }
        for (backslashes = 0; *(p - 1 - backslashes) == '\\'; backslashes++) {
        }
    } while (backslashes % 2 == 1);
    return p + 1;
}

/* Returns NULL if the string is invalid. */
static const uint8_t *valid_string_end(const uint8_t *p, const uint8_t *end)
{
    for (p++; p < end && *p != '"'; p++) {
        if (*p < ' ') {
            return NULL;
        }
        if (*p != '\\') {
            continue;
        }
        if (++p == end || *p == '\0' || strchr("\"\\/bfnrtu", *p) == NULL) {
            return NULL;
        }
        for (unsigned digits = *p == 'u' ? 4 : 0; digits > 0; digits--) {
            if (++p == end || !isxdigit(*p)) {
                return NULL;
            }
        }
    }
    return p < end ? p + 1 : NULL;
}

/* Returns NULL unless the word is true, false or null. */
static const uint8_t *word_end(const uint8_t *p, const uint8_t *end)
{
    static const char *const words[] = {"true", "false", "null"};

    for (unsigned i = 0; i < sizeof words / sizeof words[0]; i++) {
        size_t n = strlen(words[i]);
        if ((size_t)(end - p) >= n && memcmp(p, words[i], n) == 0) {
            return p + n;
        }
    }
    return NULL;
}

/* ---- checking a value ---- */

/* The text before `copied` is in `copy` already, or is white space. */
struct check {
    const uint8_t *copied, *end;
    struct buf *copy;
};

static void copy_up_to(struct check *c, const uint8_t *p)
{
    if (c->copy != NULL) {
        buf_put_bytes(c->copy, c->copied, (size_t)(p - c->copied));
    }
    c->copied = p;
}

/* Returns the position of the next token, or NULL if there is none or P is NULL. */
static inline const uint8_t *next_token(struct check *c, const uint8_t *p)
{
    if (p != NULL && p < c->end && is_space(*p)) {
        copy_up_to(c, p);
        while (++p < c->end && is_space(*p)) {
        }
        c->copied = p;
    }
    return p != c->end ? p : NULL;
}

/* Checks the name of an object's member at P, and its colon. Returns the position of its value, or NULL. */
static const uint8_t *check_name(struct check *c, const uint8_t *p)
{
    p = *p == '"' ? next_token(c, valid_string_end(p, c->end)) : NULL;
    return p != NULL && *p == ':' ? next_token(c, p + 1) : NULL;
}

/* Returns the end of the value at P, or NULL if it is invalid. */
static const uint8_t *check_value(struct check *c, const uint8_t *p, unsigned nesting)
{
    if (*p == '"') {
        return valid_string_end(p, c->end);
    }
    if (*p != '{' && *p != '[') {
        return *p <= '9' ? number_end(p, c->end) : word_end(p, c->end);
    }
    uint8_t close = *p == '{' ? '}' : ']';

    p = next_token(c, p + 1);
    if (p != NULL && *p == close) {
        return p + 1;
    }
    while (p != NULL && nesting > 0) {
        p = close == '}' ? check_name(c, p) : p;
        p = p != NULL ? next_token(c, check_value(c, p, nesting - 1)) : NULL;
        if (p != NULL && *p == close) {
            return p + 1;
        }
        p = p != NULL && *p == ',' ? next_token(c, p + 1) : NULL;
    }
    return NULL;
}

int json_scan_peek(struct cursor *text)
{
    while (text->p != text->end && is_space(*text->p)) {
        text->p++;
    }
    return text->p != text->end ? *text->p : -1;
}

bool json_scan_value(struct cursor *text, unsigned nesting, struct buf *copy)
{
    if (json_scan_peek(text) < 0) {
        return false;
    }
    struct check c = {.copied = text->p, .end = text->end, .copy = copy};
    const uint8_t *p = check_value(&c, text->p, nesting);

    /* Refuse 01, 1. and nullx, of which only the beginning is a value. */
    if (p == NULL || (p < c.end && isalnum(p[-1]) && (isalnum(*p) || *p == '.'))) {
        return false;
    }
    copy_up_to(&c, p);
    text->p = p;
    return true;
}

/* ---- searching unchecked text ---- */

static inline const uint8_t *value_end(const uint8_t *p, const uint8_t *end)
{
    if (p < end && *p == '"') {
        return string_end(p, end);
    }
    for (size_t depth = 0; p < end; p++) {
        if (*p == '"') {
            p = string_end(p, end) - 1;
        } else if (*p == '{' || *p == '[') {
            depth++;
        } else if (*p == '}' || *p == ']' || *p == ',') {
            if (depth == 0) {
                break;
            }
            depth -= *p != ',';
        }
    }
    return p;
}

size_t json_scan_skip(const void *p, const void *end)
{
    return (size_t)(value_end(p, end) - (const uint8_t *)p);
}

bool json_scan_number(struct cursor *text, struct cursor *ret_number)
{
    for (const uint8_t *p = text->p, *end = text->end; p != end; p++) {
        if (*p == '"') {
            p = string_end(p, end) - 1;
        } else if (*p >= '0' && *p <= '9') {
            *ret_number = (struct cursor){.p = p - (p > text->p && p[-1] == '-'), .end = number_end(p, end)};
            text->p = ret_number->end;
            return true;
        }
    }
    return false;
}

bool json_scan_is_real(struct cursor number)
{
    return digits_end(number.p + 1, number.end) != number.end;
}

size_t json_scan_count(struct cursor text)
{
    size_t count = 1;

    for (const uint8_t *p = text.p; p != text.end; p = *p == '"' ? string_end(p, text.end) : p + 1) {
        count += *p == ',' || *p == '[' || *p == '{';
    }
    return count;
}

/* ---- views ---- */

static bool begins_with(struct cursor view, uint8_t c)
{
    return json_scan_exists(view) && *view.p == c;
}

bool json_scan_next(struct cursor *elements, struct cursor *ret_element)
{
    const uint8_t *p = elements->p, *end = elements->end;

    if (p == end) {
        return false;
    }
    *ret_element = (struct cursor){.p = p, .end = value_end(p, end)};
    elements->p = ret_element->end + (ret_element->end < end);
    return true;
}

bool json_scan_elements(struct cursor view, struct cursor *ret_elements)
{
    if (json_scan_exists(view) && !begins_with(view, '[')) {
        return false;
    }
    *ret_elements = json_scan_exists(view) ? json_scan_inside(view) : view;
    return true;
}

bool json_scan_members(struct cursor view, const struct json_scan_member *wanted)
{
    struct cursor name, value;

    if (!begins_with(view, '{')) {
        return false;
    }
    for (const struct json_scan_member *m = wanted; m->name != NULL; m++) {
        *m->ret_value = cursor_of(NULL, 0);
    }
    for (view = json_scan_inside(view); json_scan_next(&view, &name) && json_scan_next(&view, &value);) {
        for (const struct json_scan_member *m = wanted; m->name != NULL; m++) {
            if (json_scan_is(json_scan_inside(name), m->name) && !json_scan_is(value, "null")) {
                *m->ret_value = value;
            }
        }
    }
    return true;
}

/* Returns the code unit of the escape \uXXXX at P, or 0 if there is none. Never reads past the JSON string's
 * closing quote. */
static uint32_t code_unit(const uint8_t *p)
{
    uint32_t unit;

    return p[0] == '\\' && p[1] == 'u' && utf8_read_hex((const char *)p + 2, 4, &unit) ? unit : 0;
}

/* Appends the character of the escape at P, and returns the end of the escape. Sets *UNPAIRED if it is half
 * of a surrogate pair. */
static const uint8_t *put_escaped(struct buf *b, const uint8_t *p, bool *unpaired)
{
    static const char letters[] = "bfnrt\"\\/", meanings[] = "\b\f\n\r\t\"\\/";

    if (p[1] != 'u') {
        buf_put_u8(b, (uint8_t)meanings[strchr(letters, p[1]) - letters]);
        return p + 2;
    }
    uint32_t code = code_unit(p);
    p += ESCAPE_BYTES;
    uint32_t low = code_unit(p);

    if (code >= 0xd800 && code < 0xdc00 && low >= 0xdc00 && low < 0xe000) {
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        p += ESCAPE_BYTES;
    } else if (code >= 0xd800 && code < 0xe000) {
        code = REPLACEMENT_CHARACTER;
        *unpaired = true;
    }
    utf8_put(b, code);
    return p;
}

bool json_scan_unescape(struct cursor string, struct buf *to)
{
    const uint8_t *p = string.p + 1, *end = string.end - 1, *escape;
    bool unpaired = false;

    while ((escape = memchr(p, '\\', (size_t)(end - p))) != NULL) {
        buf_put_bytes(to, p, (size_t)(escape - p));
        p = put_escaped(to, escape, &unpaired);
    }
    buf_put_bytes(to, p, (size_t)(end - p));
    return !unpaired;
}

bool json_scan_text(struct cursor view, struct buf *scratch, struct cursor *ret_text)
{
    if (!begins_with(view, '"')) {
        return false;
    }
    *ret_text = json_scan_inside(view);
    if (memchr(view.p, '\\', cursor_left(&view)) != NULL) {
        scratch->len = 0;
        json_scan_unescape(view, scratch);
        *ret_text = cursor_of(scratch->data, scratch->len);
    }
    return true;
}

bool json_scan_integer(struct cursor view, int64_t *ret_integer)
{
    struct cursor digits = begins_with(view, '"') ? json_scan_inside(view) : view;
    bool negative = begins_with(digits, '-');
    int64_t v = 0;

    if (cursor_left(&digits) == negative) {
        return false;
    }
    for (const uint8_t *p = digits.p + negative; p < digits.end; p++) {
        if (!isdigit(*p) || ckd_mul(&v, v, 10) || ckd_add(&v, v, negative ? '0' - *p : *p - '0')) {
            return false;
        }
    }
    *ret_integer = v;
    return true;
}

bool json_scan_real(struct cursor view, double *ret_real)
{
    if (!json_scan_exists(view) || (*view.p != '-' && !isdigit(*view.p))) {
        return false;
    }
    *ret_real = strtod((const char *)view.p, NULL); /* no NUL is needed: a comma or bracket ends the number */
    return true;
}
