#include "base/base64.h"

#include <string.h>

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static void put_four(uint8_t *to, uint32_t three_bytes)
{
    to[0] = (uint8_t)letters[three_bytes >> 18];
    to[1] = (uint8_t)letters[three_bytes >> 12 & 63];
    to[2] = (uint8_t)letters[three_bytes >> 6 & 63];
    to[3] = (uint8_t)letters[three_bytes & 63];
}

void base64_put(struct buf *b, const void *bytes, size_t n)
{
    const uint8_t *p = bytes;
    size_t len = (n / 3 + (n % 3 != 0)) * 4;
    uint8_t *to = len > 0 ? buf_reserve(b, len) : NULL;

    if (to == NULL) {
        return;
    }
    size_t i = 0;
    for (; n - i >= 3; i += 3, to += 4) {
        put_four(to, (uint32_t)p[i] << 16 | (uint32_t)p[i + 1] << 8 | p[i + 2]);
    }
    if (i < n) {
        put_four(to, (uint32_t)p[i] << 16 | (uint32_t)(i + 1 < n ? p[i + 1] : 0) << 8);
        memset(to + 1 + (n - i), '=', 3 - (n - i));
    }
    b->len += len;
}

/* Decodes four characters into 24 bits. Higher bits are set if a character is not in the alphabet. */
static uint32_t bits_of(const int8_t places[256], const uint8_t *four)
{
    return (uint32_t)places[four[0]] << 18 | (uint32_t)places[four[1]] << 12 |
           (uint32_t)places[four[2]] << 6 | (uint32_t)places[four[3]];
}

/* The number of '=' at the end of the N characters at P: at most 2. */
static size_t count_padding(const uint8_t *p, size_t n)
{
    if (p[n - 1] != '=') {
        return 0;
    }
    return p[n - 2] == '=' ? 2 : 1;
}

bool base64_put_decoded(struct buf *b, const char *text, size_t n)
{
    const uint8_t *p = (const uint8_t *)text;
    int8_t places[256]; /* in LETTERS; -1: none */
    uint8_t last[4];
    uint32_t bits = 0, seen = 0;

    if (n == 0 || n % 4 != 0) {
        return n == 0;
    }
    memset(places, -1, sizeof places);
    for (size_t i = 0; i < sizeof letters - 1; i++) {
        places[(uint8_t)letters[i]] = (int8_t)i;
    }
    size_t pads = count_padding(p, n), len = n / 4 * 3 - pads;
    uint8_t *to = buf_reserve(b, len); /* if NULL, B records the failure, and the text is still checked */

    for (size_t i = 0; i < n - 4; i += 4) {
        seen |= bits = bits_of(places, p + i);
        if (to != NULL) {
            *to++ = (uint8_t)(bits >> 16);
            *to++ = (uint8_t)(bits >> 8);
            *to++ = (uint8_t)bits;
        }
    }
    memset(last, letters[0], sizeof last);
    memcpy(last, p + n - 4, 4 - pads);
    bits = bits_of(places, last);
    if ((seen | bits) >> 24 != 0 || (bits & ((1u << 8 * pads) - 1)) != 0) {
        return false; /* the second condition: the encoding is not canonical */
    }
    if (to != NULL) {
        memcpy(to, (const uint8_t[]){(uint8_t)(bits >> 16), (uint8_t)(bits >> 8), (uint8_t)bits}, 3 - pads);
        b->len += len;
    }
    return true;
}

void base64_put_unpadded(struct buf *b, const void *p, size_t n)
{
    base64_put(b, p, n);
    b->len -= b->failed == Q_OK ? (3 - n % 3) % 3 : 0;
}

bool base64_put_decoded_unpadded(struct buf *b, const char *p, size_t n)
{
    size_t whole = n - n % 4;
    char last[4] = {'=', '=', '=', '='};

    if (whole == n) {
        return base64_put_decoded(b, p, n);
    }
    memcpy(last, p + whole, n - whole);
    return memchr(p, '=', n) == NULL && base64_put_decoded(b, p, whole) &&
           base64_put_decoded(b, last, sizeof last);
}
