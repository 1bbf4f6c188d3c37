#include "storage/functions/zone_rules.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/object.h"
#include "base/shorten.h"
#include "storage/functions/calendar.h"
#include "storage/functions/zone_file.h"

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+-_/,.:<>"

constexpr int64_t LAST_TIME = INT32_MAX;
enum { CHANGE_TEXT_MAX = 24, OFFSET_MAX = 2 * CALENDAR_DAY_S };

struct zone_rules {
    size_t count;
    struct zone_change {
        int64_t time;
        int offset;
    } change[]; /* the first is at the time 0 */
};

static bool is_zone_name(const char *name, size_t n)
{
    return n > 0 && n < ZONE_NAME_BYTES && strspn(name, NAME_CHARACTERS) >= n;
}

/* ---- from the machine ---- */

/* Asks OFFSET_AT for each day, because no zone changes its clocks twice in a day. */
static void put_rules(const char *name, int (*offset_at)(const void *zone, int64_t utc), const void *zone,
                      char *text)
{
    int offset = offset_at(zone, 0);
    int n = snprintf(text, ZONE_RULES_TEXT_MAX, "%s %d", name, offset);

    for (int64_t from = 0; from + CALENDAR_DAY_S <= LAST_TIME && n < ZONE_RULES_TEXT_MAX - CHANGE_TEXT_MAX;) {
        int64_t to = from + CALENDAR_DAY_S;

        if (offset_at(zone, to) != offset) {
            while (to - from > 1) {
                int64_t middle = from + (to - from) / 2;

                *(offset_at(zone, middle) == offset ? &from : &to) = middle;
            }
            offset = offset_at(zone, to);
            n += snprintf(text + n, CHANGE_TEXT_MAX, " %" PRId64 ":%d", to, offset);
        }
        from = to;
    }
}

static int offset_of_machine(UNUSED const void *zone, int64_t utc)
{
    const time_t seconds = (time_t)utc;
    struct tm local;

    return localtime_r(&seconds, &local) != NULL ? (int)local.tm_gmtoff : 0;
}

/* The result may be in LINK. */
static const char *name_of_machine(char link[static PATH_MAX])
{
    static const char folder[] = "zoneinfo/";
    const char *name = getenv("TZ");

    name = name == NULL ? "/etc/localtime" : name + (name[0] == ':');
    ssize_t n = name[0] == '/' && strstr(name, folder) == NULL ? readlink(name, link, PATH_MAX - 1) : -1;
    if (n > 0) {
        link[n] = '\0';
        name = link;
    }
    if (strstr(name, folder) != NULL) {
        name = strstr(name, folder) + strlen(folder);
    }
    return name[0] != '/' && is_zone_name(name, strlen(name)) ? name : "localtime";
}

void zone_rules_of_machine(char ret_text[static ZONE_RULES_TEXT_MAX])
{
    char link[PATH_MAX];

    tzset();
    put_rules(name_of_machine(link), offset_of_machine, NULL, ret_text);
    if (zone_rules_are_utc(ret_text)) { /* also for a name that the C library does not know */
        snprintf(ret_text, ZONE_RULES_TEXT_MAX, "UTC 0");
    }
}

static int offset_of_file(const void *zone, int64_t utc)
{
    return zone_file_offset(zone, utc);
}

/* POSIX counts hours to the west, so UTC+2 would be the opposite of what most people mean. */
static bool is_ambiguous(const char *name)
{
    return (strncasecmp(name, "UTC", 3) == 0 || strncasecmp(name, "GMT", 3) == 0) &&
           (name[3] == '+' || name[3] == '-');
}

int zone_rules_find(const char *name, char ret_text[static ZONE_RULES_TEXT_MAX], struct error *e)
{
    struct zone_file *file = NULL;

    if (!is_zone_name(name, strlen(name)) || is_ambiguous(name)) {
        return error_set(e, Q_INVALID, "invalid time zone \"%s\": give a name such as Europe/Berlin or UTC",
                         SHORTENED(name, 64));
    }
    int rv = zone_file_read(name, &file, e);
    if (rv == Q_NOT_FOUND && zone_file_of_rule(strcmp(name, "UTC") == 0 ? "UTC0" : name, &file)) {
        rv = 0;
    }
    if (rv == 0) {
        put_rules(name, offset_of_file, file, ret_text);
    }
    free(file);
    return rv;
}

/* ---- from the text ---- */

bool zone_rules_are_utc(const char *text)
{
    return strcmp(text + strcspn(text, " "), " 0") == 0;
}

struct zone_id zone_rules_id(const char *text)
{
    struct zone_id id = {.hash = XXH3_64bits(text, strlen(text))};

    id.hash += id.hash < ZONE_HASH_MIN ? ZONE_HASH_MIN : 0;
    snprintf(id.name, sizeof id.name, "%.*s", (int)strcspn(text, " "), text);
    return id;
}

/* Reads BEFORE and a number from LEAST to MOST. */
static bool take_bounded(const char **at, char before, int64_t least, int64_t most, int64_t *ret_number)
{
    char *end = NULL;

    if (**at != before || strspn(*at + 1, "-0123456789") == 0) {
        return false;
    }
    *ret_number = strtoll(*at + 1, &end, 10);
    bool has_digits = end != *at + 1;
    *at = end;
    return has_digits && *ret_number >= least && *ret_number <= most;
}

static bool read_changes(const char *at, struct zone_rules *rules)
{
    for (int64_t time = 0, offset = 0; *at != '\0'; rules->count++) {
        bool is_first = rules->count == 0;

        if ((!is_first && !take_bounded(&at, ' ', time + 1, LAST_TIME, &time)) ||
            !take_bounded(&at, is_first ? ' ' : ':', -OFFSET_MAX, OFFSET_MAX, &offset)) {
            return false;
        }
        rules->change[rules->count] = (struct zone_change){time, (int)offset};
    }
    return rules->count > 0;
}

int zone_rules_decode(const char *text, struct zone_rules **ret_rules, struct error *e)
{
    size_t n = strnlen(text, ZONE_RULES_TEXT_MAX), name = strcspn(text, " "), blanks = 0;

    for (size_t i = 0; i < n; i++) {
        blanks += text[i] == ' ';
    }
    struct zone_rules *rules = calloc(1, sizeof *rules + blanks * sizeof rules->change[0]);
    if (rules == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a time zone");
    }
    if (n == ZONE_RULES_TEXT_MAX || !is_zone_name(text, name) || !read_changes(text + name, rules)) {
        free(rules);
        return error_set(e, Q_INVALID, "invalid time zone \"%s\": give a name such as Europe/Berlin or UTC",
                         SHORTENED(text, 64));
    }
    *ret_rules = rules;
    return 0;
}

int zone_rules_offset(const struct zone_rules *rules, int64_t utc)
{
    size_t last = 0;

    for (size_t end = rules->count; end - last > 1;) {
        size_t middle = (last + end) / 2;

        *(rules->change[middle].time <= utc ? &last : &end) = middle;
    }
    return rules->change[last].offset;
}
