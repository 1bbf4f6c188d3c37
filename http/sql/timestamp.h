/* timestamp: formats values of columns declared date, datetime or timestamp in the one form that rqlite's
 * clients expect: RFC 3339 with a T. */
#ifndef QUORATE_HTTP_SQL_TIMESTAMP_H
#define QUORATE_HTTP_SQL_TIMESTAMP_H

#include <stddef.h>
#include <stdint.h>

enum {
    TIMESTAMP_MAX = 64, /* buffer size for a formatted timestamp, with its NUL */
    /* Integers below this Unix time (March 1973) are not formatted as timestamps. */
    TIMESTAMP_LEAST_SECONDS = 100000000,
};

/* Converts the N bytes of TEXT: YYYY-MM-DD, then optionally a space or T and H:MM, then optionally :SS with a
 * fraction, then optionally an offset [+-]HH:MM. A final Z is allowed. Returns false for any other text, and
 * does not write TO. */
bool timestamp_of_text(const void *text, size_t n, char to[TIMESTAMP_MAX]);
/* Converts V, which is Unix seconds, or milliseconds if beyond +-1e12. Returns false, and does not write TO,
 * if V is probably not a time: less than TIMESTAMP_LEAST_SECONDS from 1970 (a year, a count of days,
 * 20240131), or outside of the years 1 to 9999 (nanoseconds). */
bool timestamp_of_integer(int64_t v, char to[TIMESTAMP_MAX]);

#endif
