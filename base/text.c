#include "base/text.h"

#include <string.h>

enum { CASE_BIT = 0x20 };

static bool has_same_letters(const uint8_t *a, const char *b, size_t n)
{
    while (n > 0 && text_lower((char)a[n - 1]) == text_lower(b[n - 1])) {
        n--;
    }
    return n == 0;
}

bool text_begins(struct cursor text, const char *prefix)
{
    return cursor_left(&text) >= strlen(prefix) && has_same_letters(text.p, prefix, strlen(prefix));
}

bool text_is(struct cursor text, const char *word)
{
    return cursor_left(&text) == strlen(word) && has_same_letters(text.p, word, cursor_left(&text));
}

bool text_is_one_of(struct cursor text, const char *words)
{
    size_t n = cursor_left(&text);

    for (const char *at = words; n > 0 && (at = strchr(at, text.p[0] | CASE_BIT)) != NULL; at++) {
        if ((at == words || at[-1] == ' ') && (size_t)(strchrnul(at, ' ') - at) == n &&
            has_same_letters(text.p, at, n)) {
            return true;
        }
    }
    return false;
}

/* True if the LEN bytes of PART are in TEXT at a place that has the byte FIRST. */
static bool holds_from(struct cursor text, int first, const char *part, size_t len)
{
    const uint8_t *end = text.end - (len - 1);

    for (const uint8_t *at = text.p; (at = memchr(at, first, (size_t)(end - at))) != NULL; at++) {
        if (has_same_letters(at, part, len)) {
            return true;
        }
    }
    return false;
}

bool text_holds(struct cursor text, const char *part)
{
    size_t len = strlen(part);

    return len == 0 || (len <= cursor_left(&text) && (holds_from(text, part[0], part, len) ||
                                                      holds_from(text, part[0] ^ CASE_BIT, part, len)));
}

size_t text_line_ends(const void *from, const void *to)
{
    const char *at = from, *end = to;
    size_t count = 0;

    for (; at < end && (at = memchr(at, '\n', (size_t)(end - at))) != NULL; at++) {
        count++;
    }
    return count;
}
