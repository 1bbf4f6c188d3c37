/* calendar: days of the Gregorian calendar, also before it was introduced. The C library's gmtime() would add
 * leap seconds on a machine whose time zone has them. */
#ifndef QUORATE_STORAGE_FUNCTIONS_CALENDAR_H
#define QUORATE_STORAGE_FUNCTIONS_CALENDAR_H

#include <stdint.h>

enum { CALENDAR_HOUR_S = 3600, CALENDAR_DAY_S = 24 * CALENDAR_HOUR_S };

struct calendar_date {
    int year, month, day; /* all from 1 */
};

/* A / B, rounded down; B is positive. */
static inline int64_t calendar_divide(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

/* Days since 1970-01-01. Month 13 is January of the next year. */
int64_t calendar_days(struct calendar_date date);
struct calendar_date calendar_date(int64_t days);
/* 0 is Monday. */
int calendar_weekday(int64_t days);

#endif
