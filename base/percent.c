#include "base/percent.h"

#include <string.h>

#include "base/hex.h"
#include "base/text.h"

void percent_put(struct buf *b, const void *p, size_t n)
{
    for (const char *c = p; c < (const char *)p + n; c++) {
        bool is_alphanumeric = (text_lower(*c) >= 'a' && text_lower(*c) <= 'z') || (*c >= '0' && *c <= '9');

        if (is_alphanumeric || (*c != '\0' && strchr("-._~", *c) != NULL)) {
            buf_put_u8(b, (uint8_t)*c);
        } else {
            buf_printf(b, "%%%02X", (uint8_t)*c);
        }
    }
}

void percent_add(struct buf *b, const char *before, const char *text)
{
    if (text != NULL) {
        buf_put_text(b, before);
        percent_put(b, text, strlen(text));
    }
}
static size_t decode(const char *from, size_t n, char plus, char *to, size_t *ret_len)
{
    size_t len = 0;

    for (size_t i = 0; i < n; i++) {
        char c = from[i];

        if (c == '%') {
            int high = i + 2 < n ? hex_digit(from[i + 1]) : -1;
            int low = high >= 0 ? hex_digit(from[i + 2]) : -1;

            if (low < 0) {
                return i;
            }
            c = (char)(high << 4 | low);
            i += 2;
        } else if (c == '+') {
            c = plus;
        }
        to[len++] = c;
    }
    *ret_len = len;
    return n;
}

bool percent_decode(const char *from, size_t n, char *to, size_t *ret_len)
{
    return decode(from, n, '+', to, ret_len) == n;
}

size_t percent_decode_form(const char *from, size_t n, char *to, size_t *ret_len)
{
    return decode(from, n, ' ', to, ret_len);
}
