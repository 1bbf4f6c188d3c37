#include "cli/import/records/quoting.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"

enum { CHARACTER_MAX = 4 };

/* Returns the length of the first character of the N bytes at P, or 0 if it is not valid UTF-8. */
static size_t quoting_character(const char *p, size_t n)
{
    for (size_t width = 1; width <= CHARACTER_MAX && width <= n; width++) {
        if (utf8_valid(p, width)) {
            return width;
        }
    }
    return 0;
}

const char *quoting_excerpt(const char *p, size_t n, char to[QUOTING_EXCERPT_MAX])
{
    size_t len = 0;

    while (len < n && len + CHARACTER_MAX + sizeof "..." <= QUOTING_EXCERPT_MAX) {
        size_t width = iscntrl((unsigned char)p[len]) ? 0 : quoting_character(p + len, n - len);
        memcpy(to + len, width > 0 ? p + len : "?", width > 0 ? width : 1);
        len += width > 0 ? width : 1;
    }
    snprintf(to + len, QUOTING_EXCERPT_MAX - len, "%s", len < n ? "..." : "");
    return to;
}
