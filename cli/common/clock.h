/* clock: the clocks of env/clock.h, and dates as text. */
#ifndef QUORATE_CLI_COMMON_CLOCK_H
#define QUORATE_CLI_COMMON_CLOCK_H

#include "env/clock.h"

enum { CLOCK_DATE_MAX = 32 };
/* Formats UNIX_MS as "2026-01-31T12:00:00Z". TEXT is "" if UNIX_MS is 0 or out of range. */
void clock_date(uint64_t unix_ms, char text[CLOCK_DATE_MAX]);

#endif
