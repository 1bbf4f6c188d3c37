#include "base/time_text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/text.h"

enum { DAY_S = 86400 };

static const char digits[] = "0123456789";

struct time_text time_text(uint64_t unix_ms)
{
    struct time_text t = {"an unknown time"};
    time_t s = (time_t)(unix_ms / 1000);
    struct tm utc;

    if (unix_ms != 0 && gmtime_r(&s, &utc) != NULL) {
        size_t n = strftime(t.text, sizeof t.text, "%Y-%m-%dT%H:%M:%S", &utc);

        snprintf(t.text + n, sizeof t.text - n, ".%03uZ", (unsigned)(unix_ms % 1000));
    }
    return t;
}

/* Each of these reads a part at P into V, and returns what follows it; NULL if the part is malformed. */

static const char *read_date(const char *p, struct time_text_value *v)
{
    struct tm t = {};

    /* With a shorter year, the order of the fields is a guess. */
    p = strspn(p + strspn(p, " "), digits) == 4 ? strptime(p, "%Y-%m-%d", &t) : NULL;
    int day = t.tm_mday;
    v->seconds = timegm(&t);
    return t.tm_mday == day ? p : NULL; /* timegm() turns 30 February into a day of March */
}

static const char *read_clock(const char *p, struct time_text_value *v)
{
    struct tm t = {};

    p = strptime(p, "%H:%M", &t);
    if (p != NULL && *p == ':') {
        p = strptime(p, ":%S", &t);
        if (p != NULL && (*p == '.' || *p == ',')) {
            double unit = 1;

            for (p++; *p >= '0' && *p <= '9'; p++) {
                unit /= 10;
                v->fraction += (*p - '0') * unit;
            }
        }
    }
    v->seconds += (t.tm_hour * 60 + t.tm_min) * 60 + t.tm_sec;
    v->has_clock = true;
    return p;
}

static const char *read_zone(const char *p, struct time_text_value *v)
{
    struct cursor rest = cursor_of(p, strlen(p));
    struct tm t = {};

    p = text_is(rest, "z") || text_is(rest, "utc") ? "" : strptime(p, "%z", &t);
    v->offset_s = (int)t.tm_gmtoff;
    v->seconds -= v->offset_s;
    v->has_zone = true;
    return abs(v->offset_s) < DAY_S ? p : NULL;
}

bool time_text_read(const char *text, struct time_text_value *ret_value)
{
    struct time_text_value v = {};
    const char *p = read_date(text, &v);

    if (p != NULL && (*p == 'T' || *p == 't' || (*p == ' ' && strspn(p + 1, digits) > 0))) {
        p = read_clock(p + 1, &v);
    }
    if (p != NULL && p[strspn(p, " ")] != '\0') {
        p = read_zone(p + strspn(p, " "), &v);
    }
    if (p == NULL || p[strspn(p, " ")] != '\0') {
        return false;
    }
    *ret_value = v;
    return true;
}
