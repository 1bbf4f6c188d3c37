#include "cli/import/records/moment.h"

#include <ctype.h>
#include <math.h>
#include <string.h>
#include <time.h>

#include "cli/import/records/numeral.h"

static bool skip(const char **p, const char *one_of)
{
    bool found = **p != 0 && strchr(one_of, **p) != NULL;

    *p += found;
    return found;
}

/* Reads a number of two digits. Returns false if there is none, or if it exceeds MOST. */
static bool read_pair(const char **p, int most, int *ret_number)
{
    if (!isdigit((unsigned char)(*p)[0]) || !isdigit((unsigned char)(*p)[1])) {
        return false;
    }
    *ret_number = ((*p)[0] - '0') * 10 + (*p)[1] - '0';
    *p += 2;
    return *ret_number <= most;
}

static bool read_date(const char **p, int64_t *ret_seconds)
{
    int century, year, month, day;

    if (!read_pair(p, 99, &century) || !read_pair(p, 99, &year) || !skip(p, "-") ||
        !read_pair(p, 12, &month) || !skip(p, "-") || !read_pair(p, 31, &day)) {
        return false;
    }
    struct tm t = {.tm_year = century * 100 + year - 1900, .tm_mon = month - 1, .tm_mday = day};
    *ret_seconds = timegm(&t);
    /* Reject a date that timegm() has changed: it turns 30 February into a day of March. */
    return month > 0 && t.tm_mday == day;
}

/* Parses a time of day at *P, such as 10:00:00.5, and adds it to the date in M. */
static bool read_clock(const char **p, struct moment *m)
{
    int hour, minute, second = 0;
    double unit = 1;

    if (!read_pair(p, 23, &hour) || !skip(p, ":") || !read_pair(p, 59, &minute) ||
        (skip(p, ":") && !read_pair(p, 60, &second))) {
        return false;
    }
    m->whole += (hour * 60 + minute) * 60 + second;
    for (bool has_fraction = skip(p, ".,"); has_fraction && isdigit((unsigned char)**p); ++*p) {
        unit /= 10;
        m->fraction += (**p - '0') * unit;
    }
    return true;
}

/* Reads an optional time zone, and converts M to UTC. */
static bool read_zone(const char **p, struct moment *m)
{
    int hours, minutes = 0;

    skip(p, " ");
    int sign = **p == '-' ? -1 : 1;
    if (skip(p, "Zz") || !skip(p, "+-")) {
        return true;
    }
    if (!read_pair(p, 23, &hours) || ((skip(p, ":") || **p != 0) && !read_pair(p, 59, &minutes))) {
        return false;
    }
    m->whole -= (int64_t)sign * (hours * 60 + minutes) * 60;
    return true;
}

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
    struct numeral x;

    if (value == NULL || json_is_null(value) || (p != NULL && n == 0)) {
        m.kind = MOMENT_NONE;
    } else if (json_is_integer(value)) {
        m.whole = json_integer_value(value);
    } else if (json_is_real(value)) {
        m = of_real(json_real_value(value));
    } else if (p == NULL) {
        return false;
    } else if (numeral_read(p, n, 0, &x)) {
        m = x.is_integer ? (struct moment){.kind = MOMENT_NUMBER, .whole = x.integer} : of_real(x.real);
    } else {
        const char *end = p + n;

        m.kind = MOMENT_TIME;
        if (!read_date(&p, &m.whole) || (skip(&p, "Tt ") && !(read_clock(&p, &m) && read_zone(&p, &m))) ||
            p != end) {
            return false;
        }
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
