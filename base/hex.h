/* hex: writes bytes as pairs of lower-case hexadecimal digits, and reads such digits. */
#ifndef QUORATE_BASE_HEX_H
#define QUORATE_BASE_HEX_H

#include "base/buf.h"

/* RET_TEXT gets 2 * N digits and a NUL. */
void hex_text(const void *p, size_t n, char *ret_text);
/* Appends the digits of the N bytes at P. */
void hex_put(struct buf *b, const void *p, size_t n);

/* Returns the value of a digit in either case, or -1. */
static inline int hex_digit(int c)
{
    int letter = c | 0x20;

    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    return letter >= 'a' && letter <= 'f' ? letter - 'a' + 10 : -1;
}

#endif
