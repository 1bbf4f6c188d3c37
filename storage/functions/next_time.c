/* next_time(SCHEDULE, AFTER): the first time of a schedule that is later than AFTER, both in ms since 1970.
 *
 *     03:30                       each day
 *     0,30 8-18 * * mon-fri       minute, hour, day of the month, month, day of the week, as in crontab(5)
 *     @daily                      also @hourly, @midnight, @weekly, @monthly, @yearly and @annually
 *
 * Times are in UTC, unless an offset such as +01:00 follows, or "localtime" for the cluster's zone. A local
 * time that occurs twice counts the first time, and one that the clocks skip comes that much later. */
#include "storage/functions/functions.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/shorten.h"
#include "storage/command/abilities.h"
#include "storage/functions/calendar.h"
#include "storage/functions/time_zone.h"

enum {
    MINUTE_MS = 60 * 1000,
    HOUR_MINUTES = 60,
    DAY_MINUTES = 24 * HOUR_MINUTES,
    OFFSET_HOURS_MAX = 14,
    NAME_LENGTH = 3,
    SCHEDULE_MAX = 500,     /* bytes */
    SEARCH_DAYS = 41 * 366, /* 29 February falls on each day of the week within 40 years */
};

static const int64_t after_max_ms = INT64_C(253402300799999); /* the end of the year 9999 */

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELDS };

static const struct field {
    const char *what;
    int least, most;
    const char *names; /* of the values from LEAST on, without blanks */
} fields[FIELDS] = {
    [MINUTE] = {"minute", 0, 59, ""},
    [HOUR] = {"hour", 0, 23, ""},
    [DAY] = {"day of the month", 1, 31, ""},
    [MONTH] = {"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
    [WEEKDAY] = {"day of the week", 0, 7, "sunmontuewedthufrisat"}, /* 7 is Sunday, too */
};

struct schedule {
    uint64_t values[FIELDS]; /* a bit for each */
    bool either_day;         /* neither field of days begins with a star: it is enough that one fits */
    int offset;              /* minutes ahead of UTC */
    bool is_local;
};

struct parser {
    const char *at;
    bool is_revised; /* ABILITY_REVISED_STORES */
    bool knows_zone; /* ABILITY_TIME_ZONE */
    char wrong[160]; /* the first cause; "": none so far */
};

/* Returns HOLDS. */
__attribute__((format(printf, 3, 4))) static bool next_time_check(struct parser *p, bool holds,
                                                                  const char *format, ...)
{
    va_list values;

    if (!holds && p->wrong[0] == '\0') {
        va_start(values, format);
        shorten_vprintf(p->wrong, sizeof p->wrong, format, values);
        va_end(values);
    }
    return holds;
}

/* Moves over WORD, in any case, if it comes next. */
static bool take_word(struct parser *p, const char *word, size_t n)
{
    bool found = sqlite3_strnicmp(p->at, word, (int)n) == 0;

    p->at += found ? n : 0;
    return found;
}

#define TAKE(p, word) take_word(p, word, strlen(word))

static void take_blanks(struct parser *p)
{
    p->at += strspn(p->at, " \t");
}

/* One or two digits; -1: there are none, or more. */
static int take_digits(struct parser *p)
{
    size_t n = strspn(p->at, "0123456789");
    int number = -1;

    if (n == 1) {
        number = p->at[0] - '0';
    } else if (n == 2) {
        number = (p->at[0] - '0') * 10 + (p->at[1] - '0');
    }
    p->at += n;
    return number;
}

/* The least value of F if it is wrong. */
static int take_value(struct parser *p, const struct field *f)
{
    for (size_t i = 0; f->names[i * NAME_LENGTH] != '\0'; i++) {
        if (take_word(p, f->names + i * NAME_LENGTH, NAME_LENGTH)) {
            return f->least + (int)i;
        }
    }
    int value = take_digits(p);
    return next_time_check(p, value >= f->least && value <= f->most, "the %s must be %d to %d", f->what,
                           f->least, f->most)
               ? value
               : f->least;
}

/* A star, a value or a range. A step may follow; behind a value it goes on to the last value. */
static uint64_t take_range(struct parser *p, const struct field *f)
{
    bool all = TAKE(p, "*");
    int first = all ? f->least : take_value(p, f);
    int last = first;

    if (all || *p->at == '/') {
        last = f->most;
    } else if (TAKE(p, "-")) {
        last = take_value(p, f);
    }
    int step = TAKE(p, "/") ? take_digits(p) : 1;
    int step_max = f->most + (p->is_revised && (f == &fields[MINUTE] || f == &fields[HOUR]));
    uint64_t values = 0;

    last = f == &fields[WEEKDAY] && last == 0 && first > 0 ? f->most : last; /* fri-sun */
    next_time_check(p, first <= last, "the range %d-%d of the %s is empty", first, last, f->what);
    if (next_time_check(p, step >= 1 && step <= step_max, "the step of the %s must be 1 to %d", f->what,
                        step_max)) {
        for (int value = first; value <= last; value += step) {
            values |= UINT64_C(1) << value;
        }
    }
    return values;
}

/* Other schedulers have a field for the second before the five, so the sixth is a day of the week. */
static bool has_six_fields(const char *text)
{
    struct parser sixth = {.at = text};

    for (unsigned i = 0; i < FIELDS; i++) {
        sixth.at += strcspn(sixth.at, " \t");
        take_blanks(&sixth);
    }
    if (TAKE(&sixth, "?")) {
        return true;
    }
    take_range(&sixth, &fields[WEEKDAY]);
    return sixth.wrong[0] == '\0' && strchr(" \t,", *sixth.at) != NULL;
}

static void take_fields(struct parser *p, struct schedule *s)
{
    next_time_check(
        p, !p->is_revised || !has_six_fields(p->at),
        "it has more than five fields: leave out the seconds and the year, and begin with the minute");
    s->either_day = true;
    for (unsigned i = 0; i < FIELDS; i++) {
        take_blanks(p);
        next_time_check(p, *p->at != '\0',
                        "write five fields: minute, hour, day of the month, month, day of the week");
        s->either_day = s->either_day && !((i == DAY || i == WEEKDAY) && *p->at == '*');
        do {
            s->values[i] |= take_range(p, &fields[i]);
        } while (TAKE(p, ","));
        next_time_check(p, strchr(" \t", *p->at) != NULL,
                        "write the %s as *, 5, 1-5, 1,3 or */2, with a blank behind it", fields[i].what);
    }
    s->values[WEEKDAY] |= s->values[WEEKDAY] >> fields[WEEKDAY].most;
}

static void take_shorthand(struct parser *p, struct schedule *s)
{
    static const char *const known[][2] = {{"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},
                                           {"@weekly", "0 0 * * 0"},  {"@monthly", "0 0 1 * *"},
                                           {"@yearly", "0 0 1 1 *"},  {"@midnight", "0 0 * * *"},
                                           {"@annually", "0 0 1 1 *"}};
    enum { REVISED = 2 }; /* so many at the end came with ABILITY_REVISED_STORES */

    for (size_t i = 0; i < sizeof known / sizeof known[0] - (p->is_revised ? 0 : REVISED); i++) {
        if (TAKE(p, known[i][0])) {
            take_fields(&(struct parser){.at = known[i][1]}, s);
            return;
        }
    }
    next_time_check(p, false, "write @hourly, @daily, @weekly, @monthly or @yearly");
}

/* Two digits behind a colon. */
static int take_minute(struct parser *p)
{
    next_time_check(p, TAKE(p, ":") && strspn(p->at, "0123456789") == 2, "write a time as 03:30");
    return take_value(p, &fields[MINUTE]);
}

static void take_time_of_day(struct parser *p, struct schedule *s)
{
    /* NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift): a value is in its range */
    s->values[HOUR] = UINT64_C(1) << take_value(p, &fields[HOUR]);
    /* NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift): a value is in its range */
    s->values[MINUTE] = UINT64_C(1) << take_minute(p);
    s->values[DAY] = s->values[MONTH] = s->values[WEEKDAY] = UINT64_MAX;
    next_time_check(p, *p->at != ':', "a time has no seconds");
}

static void take_offset(struct parser *p, struct schedule *s)
{
    take_blanks(p);
    int sign = 0;
    if (TAKE(p, "+")) {
        sign = 1;
    } else if (TAKE(p, "-")) {
        sign = -1;
    }
    if (sign != 0) {
        int hours = take_digits(p);

        next_time_check(p, hours >= 0 && hours <= OFFSET_HOURS_MAX && *p->at == ':',
                        "the offset must be -14:00 to +14:00");
        s->offset = sign * (hours * HOUR_MINUTES + take_minute(p));
    } else if (p->knows_zone && TAKE(p, "localtime")) {
        s->is_local = true;
    } else if (!TAKE(p, "UTC")) {
        TAKE(p, "Z");
    }
    take_blanks(p);
    next_time_check(p, *p->at == '\0', "only UTC or an offset such as +01:00 may follow, not \"%s\"",
                    SHORTENED(p->at, 20));
}

static void take_schedule(struct parser *p, struct schedule *s)
{
    take_blanks(p);
    if (*p->at == '@') {
        take_shorthand(p, s);
    } else if (p->at[strspn(p->at, "0123456789")] == ':') {
        take_time_of_day(p, s);
    } else {
        take_fields(p, s);
    }
    take_offset(p, s);
}

static bool has_value(const struct schedule *s, unsigned field, int value)
{
    return (s->values[field] >> value & 1) != 0;
}

/* The first minute of S at or behind FROM, both counted from 1970 in the time of S. False: there is none. */
static bool find_minute(const struct schedule *s, int64_t from, int64_t *ret_minute)
{
    int64_t first = calendar_divide(from, DAY_MINUTES);

    for (int64_t day = first; day < first + SEARCH_DAYS; day++) {
        struct calendar_date date = calendar_date(day);
        bool of_month = has_value(s, DAY, date.day);
        bool of_week = has_value(s, WEEKDAY, (calendar_weekday(day) + 1) % 7);

        if (!has_value(s, MONTH, date.month)) {
            day = calendar_days((struct calendar_date){date.year, date.month + 1, 1}) - 1;
            continue;
        }
        if (s->either_day ? !of_month && !of_week : !of_month || !of_week) {
            continue;
        }
        for (int m = day == first ? (int)(from - day * DAY_MINUTES) : 0; m < DAY_MINUTES; m++) {
            if (has_value(s, HOUR, m / HOUR_MINUTES) && has_value(s, MINUTE, m % HOUR_MINUTES)) {
                *ret_minute = day * DAY_MINUTES + m;
                return true;
            }
        }
    }
    return false;
}

static int64_t offset_minutes(int64_t minute)
{
    int offset = 0;

    (void)time_zone_offset(minute * 60, &offset);
    return offset / 60;
}

/* As find_minute(), with FROM and the result in UTC, for a schedule in local time. No zone changes its clocks
 * twice in two days. */
static bool find_local_minute(const struct schedule *s, int64_t from, int64_t *ret_minute)
{
    int64_t now = offset_minutes(from), earlier = offset_minutes(from - DAY_MINUTES);

    for (int64_t local = from + (earlier < now ? earlier : now); find_minute(s, local, &local); local++) {
        int64_t before = offset_minutes(local - DAY_MINUTES), after = offset_minutes(local + DAY_MINUTES);
        bool is_after = offset_minutes(local - before) != before && offset_minutes(local - after) == after;

        *ret_minute = local - (is_after ? after : before);
        if (*ret_minute >= from) {
            return true;
        }
    }
    return false;
}

static void sql_next_time(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    if (function_has_null(n, arguments)) {
        return;
    }
    bool is_integer = sqlite3_value_type(arguments[1]) == SQLITE_INTEGER;
    int64_t after = is_integer ? sqlite3_value_int64(arguments[1]) : -1, minute = 0;
    const char *text = (const char *)sqlite3_value_text(arguments[0]);
    size_t len = (size_t)sqlite3_value_bytes(arguments[0]);
    const int *command_version = sqlite3_user_data(context);
    struct parser p = {.at = text != NULL ? text : "",
                       .is_revised = command_version == NULL || *command_version < 0 ||
                                     command_version_has((unsigned)*command_version, ABILITY_REVISED_STORES)};
    struct schedule s = {.offset = 0};

    p.knows_zone = command_version == NULL || *command_version < 0 ||
                   command_version_has((unsigned)*command_version, ABILITY_TIME_ZONE);
    if (text == NULL && sqlite3_errcode(sqlite3_context_db_handle(context)) == SQLITE_NOMEM) {
        sqlite3_result_error_nomem(context);
        return;
    }
    if (after < 0 || after > after_max_ms) {
        function_fail(context, "invalid: next_time() needs a whole number of ms from 1970 to the year 9999");
        return;
    }
    if (next_time_check(&p, len <= SCHEDULE_MAX && strlen(p.at) == len, "it must be text of at most %d bytes",
                        SCHEDULE_MAX)) {
        take_schedule(&p, &s);
    }
    if (s.is_local && !time_zone_offset(0, &(int){0})) {
        function_fail(context, "local time unavailable");
        return;
    }
    if (p.wrong[0] == '\0' &&
        next_time_check(
            &p, (s.is_local ? find_local_minute : find_minute)(&s, after / MINUTE_MS + 1 + s.offset, &minute),
            "its months have no such day, so it never comes")) {
        sqlite3_result_int64(context, (minute - s.offset) * MINUTE_MS);
    } else {
        function_fail(context, "invalid: \"%s\" is no schedule: %s", SHORTENED(text != NULL ? text : "", 60),
                      p.wrong);
    }
}

int next_time_attach(sqlite3 *db, const int *command_version, struct error *e)
{
    const struct sql_function function = {"next_time", 2, sql_next_time, command_version, 0};

    return function_list_add(db, &function, 1, FUNCTION_PURE, e);
}
