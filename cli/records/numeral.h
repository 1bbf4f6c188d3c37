/* numeral: reads a text as a number, and reports how it is written. The caller decides whether 007 or 1E5 is
 * meant as one.
 *
 *     [+ - −] digits [. digits] [e [+ -] digits]      the digits on one side of the point may be missing
 *     [+ - −] inf, infinity                           in any case
 */
#ifndef QUORATE_CLI_RECORDS_NUMERAL_H
#define QUORATE_CLI_RECORDS_NUMERAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { NUMERAL_MAX_BYTES = 400 };

struct numeral {
    double real;     /* the nearest one */
    int64_t integer; /* if is_integer */
    bool is_integer; /* only digits, and within 64 bits */
    char sign;       /* '+', '-' or 0 */
    char exponent;   /* 'e', 'E' or 0 */
    bool has_point, has_exponent_sign;
    bool is_word;        /* inf */
    bool is_padded;      /* 007 */
    bool is_spaced;      /* 12 000, with an ordinary blank */
    int whole, decimals; /* how many digits stand before and behind the point */
    /* The value is DIGITS times ten to the power of SCALE. They neither begin nor end with 0. */
    int count, scale;
    char digits[NUMERAL_MAX_BYTES + 16];
};

/* Whether the N bytes at P are a number. DECIMAL is '.' or ',': then the other one of them, ' or a space may
 * mark thousands, as in 1.234,50 or 1'234.50; 0: '.' without marks. RET is also written if they are none. */
bool numeral_read(const char *p, size_t n, int decimal, struct numeral *ret);
/* Whether the real, printed with as many digits, is the same number again. SQLite's 9e999 is infinity. */
bool numeral_is_exact(const struct numeral *x);

#endif
