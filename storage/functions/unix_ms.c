/* unix_ms(TIME): ISO 8601 as ms since 1970. SQLite's own date functions read other forms from release to
 * release, take the 30th of February, and answer NULL to what they cannot read. */
#include "storage/functions/functions.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "base/shorten.h"
#include "storage/functions/calendar.h"

enum { NUMBER_MAX = 31, FRACTION_DIGITS = 3, MINUTE_MS = 60 * 1000 };

static const char wrong_form[] = "write 2026-01-31, 2026-01-31T12:00:00Z, 2026-01-31T13:00:00.250+01:00 or "
                                 "ms since 1970";

struct reader {
    const char *at;
    const char *wrong; /* the first cause; NULL: none so far */
};

static void unix_ms_check(struct reader *r, bool holds, const char *cause)
{
    if (!holds && r->wrong == NULL) {
        r->wrong = cause;
    }
}

static bool at_digit(const struct reader *r)
{
    return *r->at >= '0' && *r->at <= '9';
}

/* Moves over the next byte if it is one of BYTES. */
static bool unix_ms_take(struct reader *r, const char *bytes)
{
    bool found = *r->at != '\0' && strchr(bytes, *r->at) != NULL;

    r->at += found;
    return found;
}

static int read_digits(struct reader *r, int digits)
{
    int value = 0;

    for (; digits > 0 && at_digit(r); digits--) {
        value = value * 10 + (*r->at++ - '0');
    }
    unix_ms_check(r, digits == 0, wrong_form);
    return value;
}

/* Two digits. LEAST if they are out of range. */
static int read_field(struct reader *r, int least, int most, const char *cause)
{
    int value = read_digits(r, 2);
    bool fits = value >= least && value <= most;

    unix_ms_check(r, fits, cause);
    return fits ? value : least;
}

/* What is below a ms is cut off. */
static int read_fraction(struct reader *r)
{
    int ms = 0;

    unix_ms_check(r, at_digit(r), wrong_form);
    for (int i = 0; i < FRACTION_DIGITS; i++) {
        ms = ms * 10 + (at_digit(r) ? *r->at++ - '0' : 0);
    }
    r->at += strspn(r->at, "0123456789");
    return ms;
}

/* Minutes ahead of UTC. */
static int read_offset(struct reader *r)
{
    static const char cause[] = "the offset must be at most 23:59";
    int sign = *r->at == '-' ? -1 : 1;

    if (unix_ms_take(r, "Zz") || !unix_ms_take(r, "+-")) {
        return 0;
    }
    int minutes = 60 * read_field(r, 0, 23, cause);
    if (unix_ms_take(r, ":") || at_digit(r)) {
        minutes += read_field(r, 0, 59, cause);
    }
    return sign * minutes;
}

/* Ms since the day began in UTC. A leap second is the first one of the next minute. */
static int64_t read_clock(struct reader *r)
{
    int minutes = 60 * read_field(r, 0, 23, "the hour must be 00 to 23"), ms = 0;

    if (unix_ms_take(r, ":")) {
        minutes += read_field(r, 0, 59, "the minute must be 00 to 59");
        if (unix_ms_take(r, ":")) {
            ms = 1000 * read_field(r, 0, 60, "the second must be 00 to 60");
            ms += unix_ms_take(r, ".,") ? read_fraction(r) : 0;
        }
    }
    return (int64_t)(minutes - read_offset(r)) * MINUTE_MS + ms;
}

static int64_t read_time(struct reader *r)
{
    struct calendar_date month = {.year = read_digits(r, 4), .day = 1};

    unix_ms_check(r, unix_ms_take(r, "-"), wrong_form);
    month.month = read_field(r, 1, 12, "the month must be 01 to 12");
    int64_t days = calendar_days(month), ms = 0;
    if (unix_ms_take(r, "-")) {
        int64_t next = calendar_days((struct calendar_date){month.year, month.month + 1, 1});

        days += read_field(r, 1, (int)(next - days), "the month has no such day") - 1;
        ms = unix_ms_take(r, "Tt ") ? read_clock(r) : 0;
    }
    return days * CALENDAR_DAY_S * 1000 + ms;
}

/* Text that is a number, as a procedure's parameter for numbers takes it. */
static bool answer_number(sqlite3_context *context, const char *text, size_t n)
{
    char *end;

    if (n == 0 || n > NUMBER_MAX || strspn(text, "+-.0123456789eE") < n) {
        return false;
    }
    errno = 0;
    sqlite3_int64 integer = strtoll(text, &end, 10);
    if (end == text + n && errno == 0) {
        sqlite3_result_int64(context, integer);
        return true;
    }
    double real = strtod(text, &end);
    if (end == text + n) {
        sqlite3_result_double(context, real);
    }
    return end == text + n;
}

static void sql_unix_ms(sqlite3_context *context, UNUSED int count, sqlite3_value **arguments)
{
    int type = sqlite3_value_type(arguments[0]);

    if (type == SQLITE_BLOB) {
        function_fail(context, "invalid: a blob is no time: %s", wrong_form);
        return;
    }
    if (type != SQLITE_TEXT) {
        sqlite3_result_value(context, arguments[0]);
        return;
    }
    const char *text = (const char *)sqlite3_value_text(arguments[0]);
    size_t n = (size_t)sqlite3_value_bytes(arguments[0]);
    if (text == NULL) {
        sqlite3_result_error_nomem(context);
        return;
    }
    if (answer_number(context, text, n)) {
        return;
    }
    struct reader r = {.at = text};
    int64_t ms = read_time(&r);
    unix_ms_check(&r, r.at == text + n, wrong_form);
    if (r.wrong != NULL) {
        function_fail(context, "invalid: \"%s\" is no time: %s", SHORTENED(text, 40), r.wrong);
    } else {
        sqlite3_result_int64(context, ms);
    }
}

int unix_ms_attach(sqlite3 *db, struct error *e)
{
    static const struct sql_function function = {"unix_ms", 1, sql_unix_ms, NULL, 0};

    return function_list_add(db, &function, 1, FUNCTION_PURE, e);
}
