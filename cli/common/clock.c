#include "cli/common/clock.h"

void clock_date(uint64_t unix_ms, char text[CLOCK_DATE_MAX])
{
    time_t s = (time_t)(unix_ms / 1000);
    struct tm utc;

    text[0] = '\0';
    if (unix_ms != 0 && gmtime_r(&s, &utc) != NULL) {
        strftime(text, CLOCK_DATE_MAX, "%Y-%m-%dT%H:%M:%SZ", &utc);
    }
}
