#include "base/hex.h"

void hex_text(const void *p, size_t n, char *ret_text)
{
    static const char digits[] = "0123456789abcdef";
    const uint8_t *bytes = p;

    for (size_t i = 0; i < n; i++) {
        uint8_t byte = bytes[i];

        ret_text[2 * i] = digits[byte >> 4];
        ret_text[2 * i + 1] = digits[byte & 15];
    }
    ret_text[2 * n] = '\0';
}

void hex_put(struct buf *b, const void *p, size_t n)
{
    char *to = (char *)buf_reserve(b, 2 * n + 1);

    if (to != NULL) {
        hex_text(p, n, to);
        b->len += 2 * n;
    }
}
