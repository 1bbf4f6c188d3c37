/* The functions on dates, times and durations that Django's SQLite back end registers in its own process.
 * They answer as Django 4.2 to 6.0 do. A value that is no date gives NULL, and what raises an exception in
 * Python is an error. Times are microseconds since 1970 on some clock, and durations are microseconds. */
#include "storage/functions/functions.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "base/shorten.h"
#include "storage/functions/calendar.h"
#include "storage/functions/zone_file.h"
#include "storage/sql/authorizer.h"

constexpr int64_t SECOND = 1000000;
constexpr int64_t MINUTE = 60 * SECOND;
constexpr int64_t HOUR = 60 * MINUTE;
constexpr int64_t DAY = 24 * HOUR;
#define BLANKS " \t\n\v\f\r"
#define DIGITS "0123456789"

enum { TEXT_MAX = 64, ZONE_NAME_MAX = 64 };

/* What a moment has, or what a result shows. Neither: a duration. */
enum { DURATION = 0, DATE = 1, CLOCK = 2 };

struct moment {
    int parts;
    int64_t us;
};

static int64_t days_of(int64_t us)
{
    return calendar_divide(us, DAY);
}

static int64_t clock_of(int64_t us)
{
    return (us % DAY + DAY) % DAY;
}

static int64_t first_day(int year, int month)
{
    return calendar_days((struct calendar_date){year, month, 1});
}

/* False: the result is an error. */
static bool check_range(sqlite3_context *context, int64_t us)
{
    return (days_of(us) >= first_day(1, 1) && days_of(us) < first_day(9999, 13)) ||
           function_fail(context, "date out of range: the years go from 1 to 9999");
}

/* ---- reading and writing ---- */

/* A number up to MOST and, unless it is 0, the character BEHIND. */
static bool take_number(const char **at, int most, char behind, int *ret_number)
{
    const char *from = *at;

    for (*ret_number = 0; **at >= '0' && **at <= '9' && *ret_number <= most; (*at)++) {
        *ret_number = *ret_number * 10 + **at - '0';
    }
    return *at > from && *ret_number <= most && (behind == 0 || *(*at)++ == behind);
}

static bool take_date(const char **at, int64_t *ret_us)
{
    struct calendar_date d;

    if (!take_number(at, 9999, '-', &d.year) || !take_number(at, 12, '-', &d.month) ||
        !take_number(at, 31, 0, &d.day) || d.year == 0 || d.month == 0 || d.day == 0) {
        return false;
    }
    *ret_us = calendar_days(d) * DAY;
    return calendar_days(d) < first_day(d.year, d.month + 1);
}

/* HH:MM:SS[.ffffff], before the end or one of ENDS. What follows six decimals does not matter. */
static bool read_clock(const char *at, const char *ends, int64_t *ret_us)
{
    int hour, minute, second;
    int64_t unit = SECOND;

    if (!take_number(&at, 23, ':', &hour) || !take_number(&at, 59, ':', &minute) ||
        !take_number(&at, 59, 0, &second)) {
        return false;
    }
    *ret_us = hour * HOUR + minute * MINUTE + second * SECOND;
    for (at += *at == '.'; unit > 1 && *at >= '0' && *at <= '9'; at++) {
        unit /= 10;
        *ret_us += (*at - '0') * unit;
    }
    return unit == 1 || strchr(ends, *at) != NULL;
}

/* "" if VALUE is no text. */
static const char *text_of(sqlite3_value *value)
{
    const unsigned char *text = sqlite3_value_type(value) == SQLITE_TEXT ? sqlite3_value_text(value) : NULL;

    return text != NULL ? (const char *)text : "";
}

/* A date, with or without a time of day. An offset from UTC behind them is ignored. */
static bool read_moment(sqlite3_value *value, struct moment *m)
{
    const char *text = text_of(value), *at = text + strspn(text, BLANKS);
    int64_t clock = 0;

    m->parts = strchr(text, ' ') != NULL ? DATE | CLOCK : DATE;
    if (!take_date(&at, &m->us)) {
        return false;
    }
    at += strspn(at, BLANKS);
    if (m->parts == DATE) {
        return *at == '\0';
    }
    const char *end = at + strcspn(at, BLANKS);
    bool good = end[strspn(end, BLANKS)] == '\0' && read_clock(at, BLANKS "+-", &clock);
    m->us += clock;
    return good;
}

static bool read_time(sqlite3_value *value, struct moment *m)
{
    m->parts = CLOCK;
    return read_clock(text_of(value), "", &m->us);
}

/* As Python's str() writes a date, a time, a datetime or a timedelta. */
static void django_dates_answer(sqlite3_context *context, struct moment m)
{
    int64_t days = days_of(m.us), clock = clock_of(m.us);
    char date[TEXT_MAX] = "", seconds[TEXT_MAX] = "", fraction[TEXT_MAX] = "", text[3 * TEXT_MAX];

    if ((m.parts & DATE) != 0) {
        struct calendar_date d = calendar_date(days);
        snprintf(date, sizeof date, "%04d-%02d-%02d%s", d.year, d.month, d.day, m.parts == DATE ? "" : " ");
    } else if (m.parts == DURATION && days != 0) {
        snprintf(date, sizeof date, "%" PRId64 " day%s, ", days, days == 1 || days == -1 ? "" : "s");
    }
    if (m.parts != DATE) {
        snprintf(seconds, sizeof seconds, "%0*d:%02d:%02d", m.parts == DURATION ? 1 : 2, (int)(clock / HOUR),
                 (int)(clock / MINUTE % 60), (int)(clock / SECOND % 60));
    }
    if (m.parts != DATE && clock % SECOND != 0) {
        snprintf(fraction, sizeof fraction, ".%06d", (int)(clock % SECOND));
    }
    snprintf(text, sizeof text, "%s%s%s", date, seconds, fraction);
    sqlite3_result_text(context, text, -1, SQLITE_TRANSIENT);
}

/* ---- time zones ---- */

/* Takes an offset off the end of NAME, as of UTC+05:30, -0330 or +03, and returns it; 0: there is none. */
static int64_t cut_offset(char *name)
{
    char *sign = strrchr(name, strchr(name, '+') != NULL ? '+' : '-');
    const char *at = sign != NULL ? sign + 1 : "";
    size_t digits = strspn(at, DIGITS);
    int hours = 0, minutes = 0;

    if (digits == 4 && take_number(&at, 2359, 0, &hours)) {
        minutes = hours % 100;
        hours /= 100;
    } else if (!(at[digits] == ':' ? take_number(&at, 23, ':', &hours) && take_number(&at, 59, 0, &minutes)
                                   : digits == 2 && take_number(&at, 23, 0, &hours))) {
        return 0;
    }
    if (sign == NULL || *at != '\0') {
        return 0;
    }
    int64_t offset = (*sign == '+' ? 1 : -1) * (hours * HOUR + minutes * MINUTE);
    *sign = '\0';
    return offset;
}

/* A zone as an argument gives it: a name, or the bytes of its file. */
struct zone {
    int argument; /* SQLite keeps the decoded file with it, while it stays the same */
    char name[ZONE_NAME_MAX];
    struct cursor file;
};

static struct zone zone_of(sqlite3_value **arguments, int i)
{
    struct zone z = {.argument = i};

    if (sqlite3_value_type(arguments[i]) == SQLITE_BLOB) {
        const void *p = sqlite3_value_blob(arguments[i]);
        z.file = cursor_of(p, (size_t)sqlite3_value_bytes(arguments[i]));
    }
    snprintf(z.name, sizeof z.name, "%s", text_of(arguments[i]));
    return z;
}

static bool is_given(const struct zone *z)
{
    return *z->name != '\0' || cursor_left(&z->file) > 0;
}

/* Whether times of STORED need no conversion. */
static bool is_kept(const struct zone *wanted, const struct zone *stored)
{
    return !is_given(wanted) || (*wanted->name != '\0' && strcmp(wanted->name, stored->name) == 0);
}

/* Moves *US from the clocks of Z to UTC, or the other way. False: the result is an error. */
static bool shift(sqlite3_context *context, const struct zone *z, bool to_utc, int64_t *us)
{
    struct zone_file *file = sqlite3_get_auxdata(context, z->argument), *made = NULL;
    int64_t seconds = calendar_divide(*us, SECOND);
    bool is_named = *z->name != '\0';
    struct error e;

    if (strcmp(z->name, "UTC") == 0 || strcmp(z->name, "Etc/UTC") == 0 || strcmp(z->name, "GMT") == 0) {
        return true;
    }
    if (is_named && authorizer_replicates(sqlite3_user_data(context))) {
        return function_fail(context,
                             "time zone \"%s\" is not allowed in writes and schemas, because the tzdata of "
                             "nodes may differ: use UTC, an offset, or the zone's file as a blob",
                             z->name);
    }
    if (file == NULL && (is_named ? zone_file_read(z->name, &made, &e)
                                  : zone_file_decode(z->file.p, cursor_left(&z->file), &made, &e))) {
        function_error(context, &e);
        return false;
    }
    file = file != NULL ? file : made;
    *us +=
        SECOND * (to_utc ? -(int64_t)zone_file_local_offset(file, seconds) : zone_file_offset(file, seconds));
    if (made != NULL) {
        sqlite3_set_auxdata(context, z->argument, made, free);
    }
    return true;
}

/* The last two of N arguments are the zone that is wanted and the zone of M; NULL: none. False: the result is
 * an error. */
static bool convert(sqlite3_context *context, int n, sqlite3_value **arguments, struct moment *m)
{
    struct zone wanted = zone_of(arguments, n - 2), stored = zone_of(arguments, n - 1);

    if (is_given(&stored) && m->parts == DATE) {
        return function_fail(context, "a date without a time of day has no time zone");
    }
    if (is_kept(&wanted, &stored)) {
        return true;
    }
    if (!is_given(&stored)) {
        return function_fail(context, "the time zone of the value is missing: it is the last argument");
    }
    m->us += cut_offset(wanted.name);
    return (is_kept(&wanted, &stored) ||
            (shift(context, &stored, true, &m->us) && shift(context, &wanted, false, &m->us))) &&
           check_range(context, m->us);
}

/* ---- parts of a moment ---- */

/* Weeks belong to the year of their Thursday. */
static void extract(sqlite3_context *context, const char *part, struct moment m)
{
    int64_t days = days_of(m.us), clock = clock_of(m.us), weekday = calendar_weekday(days);
    struct calendar_date date = calendar_date(days);
    int week_year = calendar_date(days - weekday + 3).year;
    const struct {
        const char *name;
        int needs;
        int64_t value;
    } parts[] = {
        {"year", DATE, date.year},
        {"quarter", DATE, (date.month + 2) / 3},
        {"month", DATE, date.month},
        {"day", DATE, date.day},
        {"week_day", DATE, (weekday + 1) % 7 + 1},
        {"iso_week_day", DATE, weekday + 1},
        {"iso_year", DATE, week_year},
        {"week", DATE, (days - weekday + 3 - first_day(week_year, 1)) / 7 + 1},
        {"hour", CLOCK, clock / HOUR},
        {"minute", CLOCK, clock / MINUTE % 60},
        {"second", CLOCK, clock / SECOND % 60},
        {"microsecond", CLOCK, clock % SECOND},
    };

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if ((m.parts & parts[i].needs) != 0 && strcmp(part, parts[i].name) == 0) {
            sqlite3_result_int64(context, parts[i].value);
            return;
        }
    }
    function_fail(context, "cannot extract \"%s\" from this value", SHORTENED(part, 20));
}

/* The result has the parts SHOWN. */
static void truncate_to(sqlite3_context *context, const char *unit, struct moment m, int shown)
{
    int64_t days = days_of(m.us), clock = clock_of(m.us);
    struct calendar_date date = calendar_date(days);
    const struct {
        const char *name;
        int needs;
        int64_t begin;
    } units[] = {
        {"year", DATE, first_day(date.year, 1) * DAY},
        {"quarter", DATE, first_day(date.year, date.month - (date.month - 1) % 3) * DAY},
        {"month", DATE, first_day(date.year, date.month) * DAY},
        {"week", DATE, (days - calendar_weekday(days)) * DAY},
        {"day", DATE, days * DAY},
        {"hour", CLOCK, m.us - clock % HOUR},
        {"minute", CLOCK, m.us - clock % MINUTE},
        {"second", CLOCK, m.us - clock % SECOND},
    };

    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if ((m.parts & shown & units[i].needs) != 0 && strcmp(unit, units[i].name) == 0) {
            django_dates_answer(context, (struct moment){shown, units[i].begin});
            return;
        }
    }
    function_fail(context, "cannot truncate this value to \"%s\"", SHORTENED(unit, 20));
}

/* (PART, VALUE [, ZONE, ZONE OF VALUE]) */
static void sql_extract(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    struct moment m;

    if (read_moment(arguments[1], &m) && (n == 2 || convert(context, n, arguments, &m))) {
        extract(context, text_of(arguments[0]), m);
    }
}

static void sql_time_extract(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    struct moment m;

    if (read_time(arguments[1], &m)) {
        extract(context, text_of(arguments[0]), m);
    }
}

/* (UNIT, VALUE, ZONE, ZONE OF VALUE) */
static void answer_truncated(sqlite3_context *context, int n, sqlite3_value **arguments, int shown)
{
    struct moment m;

    if (read_moment(arguments[1], &m) ? convert(context, n, arguments, &m)
                                      : shown == CLOCK && read_time(arguments[1], &m)) {
        truncate_to(context, text_of(arguments[0]), m, shown);
    }
}

static void sql_date_trunc(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    answer_truncated(context, n, arguments, DATE);
}

static void sql_time_trunc(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    answer_truncated(context, n, arguments, CLOCK);
}

static void sql_datetime_trunc(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    answer_truncated(context, n, arguments, DATE | CLOCK);
}

/* (VALUE, ZONE, ZONE OF VALUE) */
static void answer_cast(sqlite3_context *context, int n, sqlite3_value **arguments, int shown)
{
    struct moment m;

    if (!read_moment(arguments[0], &m)) {
        return;
    }
    if (m.parts == DATE) {
        function_fail(context, "cannot cast a date without a time of day");
    } else if (convert(context, n, arguments, &m)) {
        django_dates_answer(context, (struct moment){shown, m.us});
    }
}

static void sql_cast_date(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    answer_cast(context, n, arguments, DATE);
}

static void sql_cast_time(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    answer_cast(context, n, arguments, CLOCK);
}

/* ---- arithmetic ---- */

static void answer_difference(sqlite3_context *context, int n, sqlite3_value **arguments,
                              bool (*read)(sqlite3_value *, struct moment *))
{
    struct moment a, b;

    if (function_has_null(n, arguments)) {
        return;
    }
    if (read(arguments[0], &a) && read(arguments[1], &b) && a.parts == b.parts) {
        sqlite3_result_int64(context, a.us - b.us);
    } else {
        function_fail(context,
                      "cannot subtract these values: they are not two valid dates or times of one kind");
    }
}

static void sql_time_diff(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    answer_difference(context, n, arguments, read_time);
}

static void sql_timestamp_diff(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    answer_difference(context, n, arguments, read_moment);
}

static bool read_operand(sqlite3_value *value, struct moment *m)
{
    if (sqlite3_value_type(value) != SQLITE_INTEGER) {
        return read_moment(value, m);
    }
    *m = (struct moment){DURATION, sqlite3_value_int64(value)};
    return true;
}

/* Only the whole days of a duration count for a date. */
static void django_dates_add(sqlite3_context *context, struct moment a, struct moment b, bool subtracts)
{
    struct moment sum = {subtracts && a.parts == b.parts ? DURATION : a.parts | b.parts, 0};

    if (b.parts != DURATION && a.parts != (subtracts ? b.parts : DURATION)) {
        function_fail(context, "cannot %s these kinds of values", subtracts ? "subtract" : "add");
        return;
    }
    bool overflows = subtracts ? ckd_sub(&sum.us, a.us, b.us) : ckd_add(&sum.us, a.us, b.us);
    if (overflows || (sum.parts == DATE && subtracts && ckd_add(&sum.us, sum.us, DAY - 1))) {
        function_fail(context, "integer overflow");
    } else if (sum.parts == DURATION || check_range(context, sum.us)) {
        django_dates_answer(context, sum);
    }
}

static void scale(sqlite3_context *context, sqlite3_value *a, sqlite3_value *b, bool divides)
{
    int a_type = sqlite3_value_type(a), b_type = sqlite3_value_type(b);
    bool integers = a_type == SQLITE_INTEGER && b_type == SQLITE_INTEGER;
    sqlite3_int64 i = sqlite3_value_int64(a), j = sqlite3_value_int64(b), product;
    double x = sqlite3_value_double(a), y = sqlite3_value_double(b);

    if (a_type > SQLITE_FLOAT || b_type > SQLITE_FLOAT) {
        function_fail(context, "only numbers can be multiplied and divided");
    } else if (divides && y == 0) {
        function_fail(context, "division by zero");
    } else if (divides || !integers) {
        sqlite3_result_double(context, divides ? x / y : x * y);
    } else if (ckd_mul(&product, i, j)) {
        function_fail(context, "integer overflow");
    } else {
        sqlite3_result_int64(context, product);
    }
}

/* (OPERATOR, A, B) */
static void sql_format_dtdelta(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    const char *text = text_of(arguments[0]);
    char sign = text[strspn(text, BLANKS)];
    struct moment a, b;

    if (function_has_null(n, arguments)) {
        return;
    }
    if (sign != '+' && sign != '-') {
        scale(context, arguments[1], arguments[2], sign != '*');
    } else if (read_operand(arguments[1], &a) && read_operand(arguments[2], &b)) {
        django_dates_add(context, a, b, sign == '-');
    }
}

int django_dates_attach(sqlite3 *db, const struct authorizer *a, struct error *e)
{
    const struct sql_function dates[] = {
        {"django_date_extract", 2, sql_extract, a, 0},
        {"django_date_trunc", 4, sql_date_trunc, a, 0},
        {"django_datetime_cast_date", 3, sql_cast_date, a, 0},
        {"django_datetime_cast_time", 3, sql_cast_time, a, 0},
        {"django_datetime_extract", 4, sql_extract, a, 0},
        {"django_datetime_trunc", 4, sql_datetime_trunc, a, 0},
        {"django_format_dtdelta", 3, sql_format_dtdelta, a, 0},
        {"django_time_diff", 2, sql_time_diff, a, 0},
        {"django_time_extract", 2, sql_time_extract, a, 0},
        {"django_time_trunc", 4, sql_time_trunc, a, 0},
        {"django_timestamp_diff", 2, sql_timestamp_diff, a, 0},
    };

    return function_list_add(db, dates, sizeof dates / sizeof dates[0], FUNCTION_PURE, e);
}
