#include "http/server/query.h"

#include <stdio.h>
#include <string.h>

#include "base/percent.h"
#include "base/shorten.h"

/* Appends one decoded string; false (and nothing appended) on a malformed escape. */
static bool put_decoded(struct buf *b, const char *p, size_t n, char *error, size_t error_max)
{
    uint8_t *to = buf_reserve(b, n + 5);
    size_t len, bad;

    if (to == NULL) {
        return false;
    }
    bad = percent_decode_form(p, n, (char *)to + 4, &len);
    if (bad < n) {
        size_t left = n - bad;
        if (error[0] == '\0') {
            shorten_printf(error, error_max, "invalid URL escape \"%.*s\"", (int)(left < 3 ? left : 3),
                           p + bad);
        }
        return false;
    }
    put_le32(to, (uint32_t)len);
    to[4 + len] = 0;
    b->len += len + 5;
    return true;
}

void query_parse(const char *query, struct buf *b, char *ret_error, size_t error_max)
{
    ret_error[0] = '\0';
    for (const char *p = query; *p != '\0';) {
        size_t n = strcspn(p, "&");
        const char *equals = memchr(p, '=', n);
        size_t name = equals != NULL ? (size_t)(equals - p) : n;
        size_t before = b->len;

        if (memchr(p, ';', n) != NULL) {
            snprintf(ret_error, error_max, "invalid semicolon separator in query");
        } else if (n > 0 && (!put_decoded(b, p, name, ret_error, error_max) ||
                             !put_decoded(b, equals != NULL ? equals + 1 : p + n,
                                          equals != NULL ? n - name - 1 : 0, ret_error, error_max))) {
            b->len = before;
        }
        p += n;
        p += *p == '&';
    }
}
