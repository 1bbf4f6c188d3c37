#include "cli/common/clock.h"

#include <errno.h>
#include <time.h>

uint64_t clock_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

uint64_t clock_ms(void)
{
    return clock_us() / 1000;
}

uint64_t clock_wall_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

void clock_date(uint64_t unix_ms, char text[CLOCK_DATE_MAX])
{
    time_t s = (time_t)(unix_ms / 1000);
    struct tm utc;

    text[0] = '\0';
    if (unix_ms != 0 && gmtime_r(&s, &utc) != NULL) {
        strftime(text, CLOCK_DATE_MAX, "%Y-%m-%dT%H:%M:%SZ", &utc);
    }
}

void clock_pause(uint64_t ms)
{
    struct timespec left = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
    while (clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR) {
    }
}
