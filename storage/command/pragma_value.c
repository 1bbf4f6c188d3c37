#include "storage/command/pragma_value.h"

#include <stdint.h>

#include "base/text.h"

enum { DECIMAL = 10, HEX = 16 };

/* Returns HEX if C is no digit. */
static int digit_of(uint8_t c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    if (c >= 'a' && c <= 'f') {
        return c - 'a' + DECIMAL;
    }
    return c >= 'A' && c <= 'F' ? c - 'A' + DECIMAL : HEX;
}

/* SQLite takes the lowest byte of the number that the value begins with, and 0 if that exceeds 31 bits. */
bool pragma_value_is_on(struct cursor value)
{
    bool is_hex = text_begins(value, "0x");
    int base = is_hex ? HEX : DECIMAL;
    int64_t number = 0;

    for (size_t i = is_hex ? 2 : 0;
         i < cursor_left(&value) && digit_of(value.p[i]) < base && number <= INT32_MAX; i++) {
        number = number * base + digit_of(value.p[i]);
    }
    return (number <= INT32_MAX && (uint8_t)number != 0) || text_is_one_of(value, "on yes true");
}
