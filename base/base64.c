#include "base/base64.h"

#include <string.h>

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_put(struct buf *b, const void *bytes, size_t n)
{
    const uint8_t *p = bytes;
    size_t len = (n / 3 + (n % 3 != 0)) * 4;
    uint8_t *to = len > 0 ? buf_reserve(b, len) : NULL;

    if (to == NULL) {
        return;
    }
    for (size_t i = 0; i < n; i += 3) {
        uint32_t three = (uint32_t)p[i] << 16 | (uint32_t)(i + 1 < n ? p[i + 1] : 0) << 8 |
                         (uint32_t)(i + 2 < n ? p[i + 2] : 0);
        *to++ = (uint8_t)letters[three >> 18];
        *to++ = (uint8_t)letters[three >> 12 & 63];
        *to++ = i + 1 < n ? (uint8_t)letters[three >> 6 & 63] : '=';
        *to++ = i + 2 < n ? (uint8_t)letters[three & 63] : '=';
    }
    b->len += len;
}

bool base64_put_decoded(struct buf *b, const char *p, size_t n)
{
    uint8_t places[256] = {0}; /* in LETTERS, from 1 */

    for (size_t i = 0; i < sizeof letters - 1; i++) {
        places[(uint8_t)letters[i]] = (uint8_t)(i + 1);
    }
    for (size_t i = 0; i < n; i += 4) {
        unsigned bits = 0, pads = 0;
        if (n - i < 4) {
            return false;
        }
        for (size_t k = 0; k < 4; k++) {
            int d = places[(uint8_t)p[i + k]] - 1;
            bool pad = p[i + k] == '=' && i + 4 == n && k >= 2;
            if ((d < 0 && !pad) || (d >= 0 && pads > 0)) {
                return false;
            }
            pads += pad;
            bits = bits << 6 | (pad ? 0 : (unsigned)d);
        }
        if ((bits & ((1u << 8 * pads) - 1)) != 0) {
            return false; /* another spelling of the same bytes */
        }
        buf_put_bytes(b, (const uint8_t[]){(uint8_t)(bits >> 16), (uint8_t)(bits >> 8), (uint8_t)bits},
                      3 - pads);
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
