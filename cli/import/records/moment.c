#include "cli/import/records/moment.h"

#include <math.h>
#include <string.h>

#include "base/time_text.h"
#include "cli/import/records/numeral.h"

static struct moment of_real(double real)
{
    double whole = fmax(-0x1p62, fmin(0x1p62, floor(real)));

    return (struct moment){.kind = MOMENT_NUMBER, .whole = (int64_t)whole, .fraction = real - whole};
}

bool moment_read(const json_t *value, struct moment *ret_moment)
{
    const char *p = json_string_value(value);
    size_t n = json_string_length(value);
    struct moment m = {.kind = MOMENT_NUMBER};
    struct time_text_value t;
    struct numeral x;

    if (value == NULL || json_is_null(value) || (p != NULL && n == 0)) {
        m.kind = MOMENT_NONE;
    } else if (json_is_integer(value)) {
        m.whole = json_integer_value(value);
    } else if (json_is_real(value)) {
        m = of_real(json_real_value(value));
    } else if (p != NULL && numeral_read(p, n, 0, &x)) {
        m = x.is_integer ? (struct moment){.kind = MOMENT_NUMBER, .whole = x.integer} : of_real(x.real);
    } else if (p != NULL && strlen(p) == n && time_text_read(p, &t) && (t.has_clock || !t.has_zone)) {
        m = (struct moment){.kind = MOMENT_TIME, .whole = t.seconds, .fraction = t.fraction};
    } else {
        return false; /* also a zone after a date alone: the end of 2024-03-05-10 may be an hour */
    }
    *ret_moment = m;
    return true;
}

bool moment_compare(const struct moment *a, const struct moment *b, int *ret_order)
{
    if (a->kind == MOMENT_NONE || b->kind == MOMENT_NONE) {
        *ret_order = (a->kind != MOMENT_NONE) - (b->kind != MOMENT_NONE);
        return true;
    }
    *ret_order = a->whole != b->whole ? (a->whole > b->whole) - (a->whole < b->whole)
                                      : (a->fraction > b->fraction) - (a->fraction < b->fraction);
    return a->kind == b->kind;
}
