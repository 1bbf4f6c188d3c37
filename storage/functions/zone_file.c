#include "storage/functions/zone_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "storage/functions/calendar.h"

#define ZONE_DIRECTORY "/usr/share/zoneinfo/"
#define LETTERS        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

enum { FILE_MAX = 16384, TYPE_BYTES = 6 };

/* When clocks are changed each year: on WEEKDAY (0 is Sunday) of WEEK (5 is the last) of MONTH. */
struct change {
    int month, week, weekday, seconds;
};

struct zone_file {
    size_t transitions;
    const uint8_t *times, *type_of, *types; /* in BYTES */
    /* After the last transition. */
    enum { LAST_TYPE, STANDARD, SEASONS } rule;
    int standard, summer;
    struct change begin, end; /* of summer */
    uint8_t bytes[];          /* the file and a NUL */
};

static int64_t big_endian(const uint8_t *p, size_t n)
{
    uint64_t value = p[0] < 0x80 ? 0 : UINT64_MAX;

    for (size_t i = 0; i < n; i++) {
        value = value << 8 | p[i];
    }
    return (int64_t)value;
}

/* ---- the rule at the end of the file, as in the variable TZ: CET-1CEST,M3.5.0,M10.5.0/3 ---- */

static bool zone_file_take(const char **at, char c)
{
    bool is_there = **at == c;

    *at += is_there;
    return is_there;
}

static bool take_number(const char **at, int least, int most, int *ret_number)
{
    const char *from = *at;

    for (*ret_number = 0; **at >= '0' && **at <= '9' && *ret_number <= most; (*at)++) {
        *ret_number = *ret_number * 10 + **at - '0';
    }
    return *at > from && *ret_number >= least && *ret_number <= most;
}

static bool take_duration(const char **at, int *ret_seconds)
{
    int sign = !zone_file_take(at, '+') && zone_file_take(at, '-') ? -1 : 1, hours = 0, minutes = 0,
        seconds = 0;
    bool good = take_number(at, 0, 167, &hours) &&
                (!zone_file_take(at, ':') || take_number(at, 0, 59, &minutes)) &&
                (!zone_file_take(at, ':') || take_number(at, 0, 59, &seconds));

    *ret_seconds = sign * (hours * CALENDAR_HOUR_S + minutes * 60 + seconds);
    return good;
}

static bool take_name(const char **at)
{
    bool quoted = zone_file_take(at, '<');
    size_t n = strspn(*at, quoted ? LETTERS "0123456789+-" : LETTERS);

    *at += n;
    return n > 0 && (!quoted || zone_file_take(at, '>'));
}

/* No zone has a rule by the day of the year. */
static bool take_change(const char **at, struct change *c)
{
    c->seconds = 2 * CALENDAR_HOUR_S;
    return zone_file_take(at, ',') && zone_file_take(at, 'M') && take_number(at, 1, 12, &c->month) &&
           zone_file_take(at, '.') && take_number(at, 1, 5, &c->week) && zone_file_take(at, '.') &&
           take_number(at, 0, 6, &c->weekday) && (!zone_file_take(at, '/') || take_duration(at, &c->seconds));
}

static bool read_rule(struct zone_file *z, const char *at)
{
    int behind; /* UTC, in seconds */

    if (!zone_file_take(&at, '\n')) {
        return false;
    }
    if (*at == '\n') {
        return true;
    }
    if (!take_name(&at) || !take_duration(&at, &behind)) {
        return false;
    }
    z->standard = -behind;
    z->rule = *at == '\n' ? STANDARD : SEASONS;
    behind -= CALENDAR_HOUR_S;
    bool good = z->rule == STANDARD || (take_name(&at) && (*at == ',' || take_duration(&at, &behind)) &&
                                        take_change(&at, &z->begin) && take_change(&at, &z->end));
    z->summer = -behind;
    return good && *at == '\n';
}

/* ---- the file ---- */

static int type_offset(const struct zone_file *z, size_t type)
{
    return (int)big_endian(z->types + type * TYPE_BYTES, 4);
}

/* A header and its data, in which times have TIME_BYTES. */
static bool read_block(struct zone_file *z, struct cursor *c, size_t time_bytes)
{
    enum { UT_FLAGS, STANDARD_FLAGS, LEAPS, TRANSITIONS, TYPES, CHARACTERS, COUNTS };
    const uint8_t *magic = cursor_bytes(c, 20);
    size_t count[COUNTS];

    for (int i = 0; i < COUNTS; i++) {
        count[i] = __builtin_bswap32(cursor_u32(c));
    }
    z->transitions = count[TRANSITIONS];
    z->times = cursor_bytes(c, z->transitions * time_bytes);
    z->type_of = cursor_bytes(c, z->transitions);
    z->types = cursor_bytes(c, count[TYPES] * TYPE_BYTES);
    cursor_bytes(c, count[CHARACTERS] + count[STANDARD_FLAGS] + count[UT_FLAGS]);

    bool good = !c->bad && memcmp(magic, "TZif", 4) == 0 && count[TYPES] > 0 && count[LEAPS] == 0;
    for (size_t i = 0; good && i < z->transitions; i++) {
        good = z->type_of[i] < count[TYPES];
    }
    return good;
}

int zone_file_decode(const void *p, size_t n, struct zone_file **ret_zone, struct error *e)
{
    struct zone_file *z = calloc(1, sizeof *z + n + 1);

    if (z == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a time zone");
    }
    struct cursor c = cursor_of(memcpy(z->bytes, p, n), n);
    if (!read_block(z, &c, 4) || !read_block(z, &c, 8) || !read_rule(z, (const char *)c.p)) {
        free(z);
        return error_set(e, Q_INVALID, "the file of this time zone is not valid, or has leap seconds");
    }
    *ret_zone = z;
    return 0;
}

int zone_file_read(const char *name, struct zone_file **ret_zone, struct error *e)
{
    char path[200], bytes[FILE_MAX];
    /* Without a dot, no name leads out of the directory. */
    bool valid = name[strspn(name, LETTERS "0123456789+-_/")] == '\0' &&
                 snprintf(path, sizeof path, ZONE_DIRECTORY "%s", name) < (int)sizeof path;
    FILE *file = valid ? fopen(path, "re") : NULL;
    size_t n = 0;

    if (file != NULL) {
        n = fread(bytes, 1, sizeof bytes, file);
        fclose(file);
    }
    return n > 0 ? zone_file_decode(bytes, n, ret_zone, e)
                 : error_set(e, Q_NOT_FOUND,
                             "unknown time zone \"%s\": not in " ZONE_DIRECTORY " (package tzdata)", name);
}

bool zone_file_of_rule(const char *rule, struct zone_file **ret_zone)
{
    struct zone_file *z = calloc(1, sizeof *z);
    char line[200];

    snprintf(line, sizeof line, "\n%s\n", rule);
    if (z == NULL || rule[0] == '\0' || !read_rule(z, line)) {
        free(z);
        return false;
    }
    *ret_zone = z;
    return true;
}

/* ---- offsets ---- */

/* What clocks show just before change C of YEAR. */
static int64_t change_time(const struct change *c, int year)
{
    int64_t first = calendar_days((struct calendar_date){year, c->month, 1});
    int64_t day = first + (c->weekday + 6 - calendar_weekday(first)) % 7 + (int64_t)7 * (c->week - 1);

    day -= day >= calendar_days((struct calendar_date){year, c->month + 1, 1}) ? 7 : 0;
    return day * CALENDAR_DAY_S + c->seconds;
}

static int season_offset(const struct zone_file *z, int64_t utc)
{
    int year = calendar_date(calendar_divide(utc, CALENDAR_DAY_S)).year;
    int64_t begin = change_time(&z->begin, year) - z->standard, end = change_time(&z->end, year) - z->summer;
    bool is_summer = begin < end ? utc >= begin && utc < end : utc >= begin || utc < end;

    return is_summer ? z->summer : z->standard;
}

int zone_file_offset(const struct zone_file *z, int64_t utc)
{
    size_t passed = 0;

    for (size_t to = z->transitions; passed < to;) {
        size_t middle = (passed + to) / 2;

        if (big_endian(z->times + 8 * middle, 8) <= utc) {
            passed = middle + 1;
        } else {
            to = middle;
        }
    }
    if (passed < z->transitions || z->rule == LAST_TYPE) {
        return type_offset(z, passed > 0 ? z->type_of[passed - 1] : 0);
    }
    return z->rule == SEASONS ? season_offset(z, utc) : z->standard;
}

/* Offsets are less than a day, and no zone changes its clocks twice in two days. */
int zone_file_local_offset(const struct zone_file *z, int64_t local)
{
    int before = zone_file_offset(z, local - CALENDAR_DAY_S),
        after = zone_file_offset(z, local + CALENDAR_DAY_S);
    int larger = before < after ? after : before;

    return zone_file_offset(z, local - larger) == before ? before : after;
}
