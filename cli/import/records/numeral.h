/* numeral: parses a text as a number, and reports how it is written. The caller decides whether a text such
 * as 007 or 1E5 is meant as a number.
 *
 *     [+ - −] digits [. digits] [e [+ -] digits]      the digits on one side of the point may be missing
 *     [+ - −] inf, infinity                           in any case */
#ifndef QUORATE_CLI_IMPORT_RECORDS_NUMERAL_H
#define QUORATE_CLI_IMPORT_RECORDS_NUMERAL_H

#include <stddef.h>
#include <stdint.h>

enum { NUMERAL_MAX_BYTES = 400 };

struct numeral {
    double real;     /* the double that is nearest to the parsed number */
    int64_t integer; /* the parsed number as an integer; valid only if is_integer is true */
    bool is_integer; /* true if the number has no point or exponent, and fits into 64 bits */
    char sign;       /* the sign as written: '+', '-', or 0 for none */
    char exponent;   /* the exponent's letter: 'e', 'E', or 0 for none */
    bool has_point, has_exponent_sign;
    bool is_word;         /* true if the parsed text is the word inf or infinity */
    bool is_padded;       /* true if the number has leading zeros, as in 007 */
    bool has_code_groups; /* the groups of digits may be those of a code: 12 000, 192.168.178.120 */
    int whole, decimals;  /* the numbers of digits before and after the decimal point */
    /* The number's magnitude is the integer in DIGITS times 10^SCALE. DIGITS has COUNT decimal digits,
     * without leading or trailing zeros. */
    int count, scale;
    char digits[NUMERAL_MAX_BYTES + 16];
};

/* True if the N bytes at P are a number. DECIMAL is the decimal separator, '.' or ','. Thousands may be
 * grouped by the other of these characters, by an apostrophe or by a space, as in 1.234,50 or 1'234.50. A
 * DECIMAL of 0 means '.' without grouping. RET may be overwritten even on failure. */
bool numeral_read(const char *p, size_t n, int decimal, struct numeral *ret);
/* True if the parsed number loses no digit as a double: printing x->real with the input's precision gives the
 * input's digits. 9e999, which SQLite writes for infinity, counts as exact. */
bool numeral_is_exact(const struct numeral *x);
/* True if the number is exact, or a double as some programs print it: with up to 17 digits, of which the last
 * is not the nearest, and too far behind the point for an amount. */
bool numeral_is_double(const struct numeral *x);
/* True if the number may as well be a code: 1E5, 12 000, or an integer beyond 64 bits. */
bool numeral_is_doubtful(const struct numeral *x);

#endif
