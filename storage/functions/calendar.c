#include "storage/functions/calendar.h"

enum { DAYS_BEFORE_1970 = 719162, DAYS_OF_400_YEARS = 146097, THURSDAY = 3 };

int64_t calendar_days(struct calendar_date date)
{
    static const int before_month[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    int64_t years = date.year - 1, passed = years + (date.month > 2); /* Februaries */
    int64_t leap_days =
        calendar_divide(passed, 4) - calendar_divide(passed, 100) + calendar_divide(passed, 400);

    return 365 * years + leap_days + before_month[date.month - 1] + date.day - 1 - DAYS_BEFORE_1970;
}

struct calendar_date calendar_date(int64_t days)
{
    /* No earlier than the result, and at most two years later. */
    struct calendar_date date = {(int)calendar_divide(days * 400, DAYS_OF_400_YEARS) + 1971, 1, 1};

    while (calendar_days(date) > days) {
        date.year--;
    }
    for (date.month = 12; calendar_days(date) > days;) {
        date.month--;
    }
    date.day += (int)(days - calendar_days(date));
    return date;
}

int calendar_weekday(int64_t days)
{
    return (int)(days + THURSDAY - 7 * calendar_divide(days + THURSDAY, 7));
}
