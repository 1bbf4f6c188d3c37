/* clock: monotonic time, waiting, and dates as text, for a tool that has no event loop of its own. */
#ifndef QUORATE_CLI_COMMON_CLOCK_H
#define QUORATE_CLI_COMMON_CLOCK_H

#include <stdint.h>

uint64_t clock_us(void);
uint64_t clock_ms(void);
void clock_pause(uint64_t ms);

enum { CLOCK_DATE_MAX = 32 };
/* Unix time as "2026-01-31T12:00:00Z"; "" for 0, and for what has no date. */
void clock_date(uint64_t unix_ms, char text[CLOCK_DATE_MAX]);

#endif
