#include "cli/backup/time_option.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/text.h"
#include "cli/import/records/moment.h"
#include "clients/c/memory.h"

enum { TEXT_MAX = 80, DAY_MS = 86400 * 1000 };

/* The limit of all times: the start of the year 10000, in Unix milliseconds. */
static const double end_of_time_ms = 253402300800000.0;

static const struct {
    const char *names; /* The spellings of this unit of time, each with a space before and after it. */
    double ms;
} units[] = {
    {" ms ", 1},
    {" s sec secs second seconds ", 1000},
    {" m min mins minute minutes ", 60 * 1000},
    {" h hour hours ", 3600 * 1000},
    {" d day days ", DAY_MS},
    {" w week weeks ", 7 * DAY_MS},
};

/* Reads digits, with or without a fraction, and advances *P. Returns false if there is no such number. */
static bool read_number(const char **p, double *ret_number)
{
    char *end;

    if (!isdigit((unsigned char)**p)) {
        return false;
    }
    *ret_number = strtod(*p, &end);
    bool plain = (size_t)(end - *p) == strspn(*p, "0123456789.");
    *p = end;
    return plain;
}

/* Parses a time such as "2h ago" or "1 hour 30 minutes ago". */
static bool read_ago(const char *p, uint64_t now_ms, double *ret_ms)
{
    char name[TEXT_MAX + 3];
    double count;

    *ret_ms = (double)now_ms;
    while (read_number(&p, &count)) {
        unsigned i = 0;
        int n = 0;

        p += strspn(p, " ");
        while (isalpha((unsigned char)p[n])) {
            n++;
        }
        snprintf(name, sizeof name, " %.*s ", n, p);
        if (strcmp(name, " M ") == 0) { /* minutes or months */
            return false;
        }
        while (strcasestr(units[i].names, name) == NULL) {
            if (++i == sizeof units / sizeof units[0]) {
                return false;
            }
        }
        *ret_ms -= count * units[i].ms;
        p += n + (int)strspn(p + n, " ");
        if (strcasecmp(p, "ago") == 0) {
            return true;
        }
    }
    return false;
}

static bool read_date(const char *text, uint64_t now_ms, double *ret_ms, bool *ret_has_zone)
{
    struct cursor word = cursor_of(text, strcspn(text, " "));
    bool yesterday = text_is(word, "yesterday"), is_relative = yesterday || text_is(word, "today");
    char on_first_day[2 * TEXT_MAX];
    struct time_text_value t;

    snprintf(on_first_day, sizeof on_first_day, "1970-01-01%s", text + cursor_left(&word));
    if (!time_text_read(is_relative ? on_first_day : text, &t)) {
        return false;
    }
    /* Today is the day that it is in the zone of TEXT. */
    int64_t days = is_relative ? ((int64_t)now_ms + t.offset_s * INT64_C(1000)) / DAY_MS - yesterday : 0;
    *ret_ms = (double)(days * DAY_MS + t.seconds * 1000 + (int)(t.fraction * 1000 + 1e-7));
    *ret_has_zone = t.has_zone;
    return true;
}

static bool read_any(const char *text, uint64_t now_ms, double *ret_ms, bool *ret_has_zone)
{
    const char *p = text + 1;

    *ret_has_zone = true;
    if (strcasecmp(text, "now") == 0) {
        *ret_ms = (double)now_ms;
        return true;
    }
    if (text[0] == '@' && read_number(&p, ret_ms)) {
        /* Add a little, so that a floating-point error does not truncate the time to the previous
         * millisecond. */
        *ret_ms = *ret_ms * 1000 + 0.0005;
        return *p == '\0';
    }
    return read_ago(text, now_ms, ret_ms) || read_date(text, now_ms, ret_ms, ret_has_zone);
}

static const char *advice_for(const char *text)
{
    size_t digits = strspn(text, "0123456789");

    if (digits > 0 && digits <= 2 && text[digits] == ':') {
        return "it has no day: write \"today 14:03:10 UTC\" or \"2026-03-05 15:03:10 +01:00\"";
    }
    if (digits > 0 && text[digits] == '\0') {
        return "a number is ambiguous: write @SECONDS for a Unix time, or a date such as 2026-03-05";
    }
    return "write \"2026-03-05 14:03:10 UTC\", \"yesterday 18:00 +01:00\" or \"2h ago\"";
}

int time_option_read(const char *text, uint64_t now_ms, uint64_t *ret_ms, bool *ret_has_zone, struct error *e)
{
    double ms;

    if (strlen(text) >= TEXT_MAX || !read_any(text, now_ms, &ms, ret_has_zone)) {
        return error_set(e, Q_INVALID, "invalid time \"%s\": %s", text, advice_for(text));
    }
    if (ms < 1 || ms >= end_of_time_ms) {
        return error_set(e, Q_INVALID, "invalid time \"%s\": must be between the years 1970 and 9999", text);
    }
    *ret_ms = (uint64_t)ms;
    return 0;
}

/* True if this machine's zone is UTC all year. */
static bool machine_has_utc(void)
{
    tzset();
    return timezone == 0 && daylight == 0;
}

static int refuse_without_zone(const char *name, const char *text, uint64_t ms, struct error *e)
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm local = {};
    char zone[16];

    localtime_r(&seconds, &local);
    strftime(zone, sizeof zone, "%z", &local);
    return error_set(e, Q_INVALID,
                     "--%s \"%s\" has no time zone, and this machine is not in UTC: write \"%s UTC\", or "
                     "\"%s %s\" for this machine's time",
                     name, text, text, text, zone);
}

int time_option(const struct args *a, const char *name, uint64_t now_ms, uint64_t *ret_ms, struct error *e)
{
    bool has_zone = true;

    *ret_ms = 0;
    if (args_given(a, name) && time_option_read(args_text(a, name), now_ms, ret_ms, &has_zone, e) != 0) {
        return error_wrap(e, "--%s", name);
    }
    return has_zone || machine_has_utc() ? 0 : refuse_without_zone(name, args_text(a, name), *ret_ms, e);
}
