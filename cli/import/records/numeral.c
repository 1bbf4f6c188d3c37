#include "cli/import/records/numeral.h"

#include <float.h>
#include <math.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { GROUP = 3, INTEGER_DIGITS = 19, EXPONENT_MAX = 99999, EXPONENT_OF_INFINITY = 999, POWER_MAX = 22 };

enum { AMOUNT_DECIMALS = 8 };

/* All powers of ten that a double holds exactly. */
static const double powers[POWER_MAX + 1] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                             1e8,  1e9,  1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
                                             1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};

struct reader {
    const char *p, *end;
};

static bool numeral_take(struct reader *r, const char *text)
{
    size_t n = strlen(text);
    bool found = (size_t)(r->end - r->p) >= n && memcmp(r->p, text, n) == 0;

    r->p += found ? n : 0;
    return found;
}

static bool at_digit(const struct reader *r)
{
    return r->p < r->end && *r->p >= '0' && *r->p <= '9';
}

static char take_sign(struct reader *r)
{
    if (numeral_take(r, "+")) {
        return '+';
    }
    if (numeral_take(r, "-") || numeral_take(r, "\u2212")) {
        return '-';
    }
    return 0;
}

/* Reads a run of digits into X, and returns the length of the run. */
static int take_digits(struct reader *r, struct numeral *x)
{
    struct reader at = *r;
    int count = x->count, taken = 0;

    for (; at_digit(&at); at.p++, taken++) {
        x->digits[count] = *at.p;
        count += count > 0 || *at.p != '0';
    }
    x->count = count;
    *r = at;
    return taken;
}

/* Reads the digits before the point. Returns false if a thousands separator is misplaced. */
static bool take_whole(struct reader *r, int decimal, struct numeral *x)
{
    const char *const marks[] = {decimal == ',' ? "." : ",", " ", "'", "\u2019", "\u00a0", "\u202f"};
    bool zero = at_digit(r) && *r->p == '0';
    bool has_octets = true;

    x->whole = take_digits(r, x);
    bool may_have_marks = decimal != 0 && x->whole > 0 && x->whole <= GROUP && r->p < r->end;
    for (unsigned i = 0; may_have_marks && x->whole <= GROUP && i < sizeof marks / sizeof marks[0]; i++) {
        while (numeral_take(r, marks[i])) {
            if (take_digits(r, x) != GROUP) {
                return false;
            }
            x->whole += GROUP;
            has_octets = has_octets && marks[i][0] == '.' && memcmp(r->p - GROUP, "255", GROUP) <= 0;
            x->has_code_groups = marks[i][0] == ' ' || (has_octets && (x->whole - 1) / GROUP == 3);
        }
    }
    x->is_padded = zero && x->whole > 1;
    return true;
}

static bool take_exponent(struct reader *r, struct numeral *x)
{
    int value = 0;

    if (r->p == r->end || (*r->p != 'e' && *r->p != 'E')) {
        return true;
    }
    x->exponent = *r->p++;
    char sign = take_sign(r);
    x->has_exponent_sign = sign != 0;
    if (!at_digit(r)) {
        return false;
    }
    for (; at_digit(r); r->p++) {
        value = value < EXPONENT_MAX ? value * 10 + (*r->p - '0') : value;
    }
    x->scale += sign == '-' ? -value : value;
    return true;
}

/* Returns the digits of X as an integer. X must have at most INTEGER_DIGITS digits. */
static uint64_t mantissa(const struct numeral *x)
{
    uint64_t value = 0;

    for (int i = 0; i < x->count; i++) {
        value = value * 10 + (uint64_t)(x->digits[i] - '0');
    }
    return value;
}

static double magnitude(struct numeral *x)
{
    /* If a double holds both the digits and the power of ten exactly, one multiplication or division gives
     * the correctly rounded result. */
    if (x->count <= DBL_DIG && abs(x->scale) <= POWER_MAX) {
        double value = (double)mantissa(x);
        return x->scale < 0 ? value / powers[-x->scale] : value * powers[x->scale];
    }
    /* Append the exponent by hand: snprintf() would take longer than strtod(). */
    char *p = x->digits + x->count;
    *p++ = 'e';
    *p++ = x->scale < 0 ? '-' : '+';
    for (int unit = abs(x->scale) < 100 ? 10 : 1000000; unit > 0; unit /= 10) {
        *p++ = (char)('0' + abs(x->scale) / unit % 10);
    }
    *p = 0;
    return x->count > 0 ? strtod(x->digits, NULL) : 0;
}

static void compute(struct numeral *x)
{
    bool negative = x->sign == '-';

    if (!x->has_point && x->exponent == 0 && x->count <= INTEGER_DIGITS) {
        uint64_t value = mantissa(x);
        x->is_integer = value <= (uint64_t)INT64_MAX + negative;
        x->integer = (int64_t)(negative ? 0 - value : value);
        x->real = (double)value;
    }
    for (; x->count > 0 && x->digits[x->count - 1] == '0'; x->count--) {
        x->scale++;
    }
    x->real = x->is_integer ? x->real : magnitude(x);
    x->real = negative ? -x->real : x->real;
}

bool numeral_read(const char *p, size_t n, int decimal, struct numeral *ret)
{
    struct reader r = {.p = p, .end = p + n};

    if (n == 0 || n > NUMERAL_MAX_BYTES) {
        return false;
    }
    memset(ret, 0, offsetof(struct numeral, digits));
    ret->sign = take_sign(&r);
    size_t left = (size_t)(r.end - r.p);
    if (!at_digit(&r) && (left == 3 || left == 8) && strncasecmp(r.p, "infinity", left) == 0) {
        ret->is_word = true;
        ret->real = ret->sign == '-' ? -HUGE_VAL : HUGE_VAL;
        return true;
    }
    if (!take_whole(&r, decimal, ret)) {
        return false;
    }
    ret->has_point = decimal == ',' ? numeral_take(&r, ",") : numeral_take(&r, ".");
    ret->decimals = take_digits(&r, ret);
    ret->scale = -ret->decimals;
    if (ret->whole + ret->decimals == 0 || !take_exponent(&r, ret) || r.p != r.end) {
        return false;
    }
    compute(ret);
    return true;
}

bool numeral_is_exact(const struct numeral *x)
{
    char text[sizeof x->digits];
    double real = fabs(x->real);

    if (x->count == 0 || (x->count <= DBL_DIG && isnormal(real))) {
        return true;
    }
    if (isinf(real) || real == 0) {
        return x->count == 1 && x->scale == EXPONENT_OF_INFINITY;
    }
    /* This fast path avoids snprintf(). The double prints with the digits of the input text if the two values
     * differ by clearly less than half a unit of the last digit. */
    if (x->count <= DBL_DECIMAL_DIG && x->scale <= 0 && x->scale >= -POWER_MAX &&
        fabsl((long double)real * (long double)powers[-x->scale] - (long double)mantissa(x)) < 0.48L) {
        return true;
    }
    snprintf(text, sizeof text, "%.*e", x->count - 1, real);
    return text[0] == x->digits[0] && memcmp(text + 2, x->digits + 1, (size_t)x->count - 1) == 0;
}

bool numeral_is_double(const struct numeral *x)
{
    return (x->count <= DBL_DECIMAL_DIG && x->decimals > AMOUNT_DECIMALS && isnormal(x->real)) ||
           numeral_is_exact(x);
}

bool numeral_is_doubtful(const struct numeral *x)
{
    if (x->has_point || x->is_word) {
        return false;
    }
    if (x->exponent != 0) {
        return !x->has_exponent_sign && x->sign == 0 && (x->exponent == 'E' || x->whole > 1);
    }
    return x->has_code_groups || !x->is_integer;
}
