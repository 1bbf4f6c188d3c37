/* time_text: writes and reads a point in time in the form of RFC 3339. It also reads the shorter forms that
 * people type and other programs export:
 *
 *     2026-03-05[T14:03[:10[.25]]][ ][Z | UTC | +01 | +0100 | +01:00]      a blank may replace the T
 *
 * SQL's functions for dates do not use it, because their results are replayed. Threads: any. */
#ifndef QUORATE_BASE_TIME_TEXT_H
#define QUORATE_BASE_TIME_TEXT_H

#include <stdint.h>

struct time_text {
    char text[32];
};

/* "2026-03-05T14:03:10.250Z"; "an unknown time" for 0. */
struct time_text time_text(uint64_t unix_ms);

struct time_text_value {
    int64_t seconds; /* Unix time. Without a time of day it is the day's beginning, and without a zone UTC */
    double fraction; /* of a second */
    int offset_s;    /* of the zone, east of UTC */
    bool has_clock, has_zone;
};

/* Returns false unless all of TEXT has the form above, and names a day that exists. */
bool time_text_read(const char *text, struct time_text_value *ret_value);

#endif
