#include "base/utf8.h"

#include <stdint.h>

#include "base/hex.h"

/* Length of the sequence that LEAD begins, and what its second byte may be; 0 if it begins none. */
static size_t sequence(uint8_t lead, uint8_t *ret_low, uint8_t *ret_high)
{
    *ret_low = 0x80;
    *ret_high = 0xbf;
    if (lead >= 0xc2 && lead <= 0xdf) {
        return 2;
    }
    if (lead >= 0xe0 && lead <= 0xef) {
        *ret_low = lead == 0xe0 ? 0xa0 : 0x80;
        *ret_high = lead == 0xed ? 0x9f : 0xbf;
        return 3;
    }
    if (lead >= 0xf0 && lead <= 0xf4) {
        *ret_low = lead == 0xf0 ? 0x90 : 0x80;
        *ret_high = lead == 0xf4 ? 0x8f : 0xbf;
        return 4;
    }
    return 0;
}

bool utf8_valid(const void *p, size_t n)
{
    const uint8_t *bytes = p;
    size_t i = 0;

    while (i < n) {
        uint8_t low, high;

        if (bytes[i] < 0x80) {
            i += n - i >= 8 && (get_le64(bytes + i) & 0x8080808080808080) == 0 ? 8 : 1;
            continue;
        }
        size_t len = sequence(bytes[i], &low, &high);
        if (len == 0 || len > n - i || bytes[i + 1] < low || bytes[i + 1] > high) {
            return false;
        }
        for (size_t j = 2; j < len; j++) {
            if ((bytes[i + j] & 0xc0) != 0x80) {
                return false;
            }
        }
        i += len;
    }
    return true;
}

bool utf8_read_hex(const char *p, unsigned digits, uint32_t *ret_code)
{
    uint32_t code = 0;

    for (unsigned i = 0; i < digits; i++) {
        int digit = hex_digit(p[i]);

        if (digit < 0) {
            return false;
        }
        code = code << 4 | (uint32_t)digit;
    }
    *ret_code = code;
    return true;
}

void utf8_put(struct buf *b, uint32_t code)
{
    static const uint8_t lead[] = {0, 0xc0, 0xe0, 0xf0};
    unsigned more = (unsigned)(code >= 0x80) + (unsigned)(code >= 0x800) + (unsigned)(code >= 0x10000);

    buf_put_u8(b, (uint8_t)(lead[more] | (code & 0x1fffff) >> 6 * more));
    while (more-- > 0) {
        buf_put_u8(b, (uint8_t)(0x80 | (code >> 6 * more & 0x3f)));
    }
}

bool utf8_is_plain(const char *p, size_t n, bool blanks)
{
    for (size_t i = 0; i < n; i++) {
        if ((unsigned char)p[i] < (blanks ? ' ' : '!') || p[i] == 0x7f) {
            return false;
        }
    }
    return true;
}
