/* clock: time, waiting, and dates as text, for a tool that has no event loop of its own. */
#ifndef QUORATE_CLI_COMMON_CLOCK_H
#define QUORATE_CLI_COMMON_CLOCK_H

#include <stdint.h>

uint64_t clock_us(void); /* monotonic, like the next */
uint64_t clock_ms(void);
uint64_t clock_wall_ms(void); /* Unix time */
void clock_pause(uint64_t ms);

enum { CLOCK_DATE_MAX = 32 };
/* Formats UNIX_MS as "2026-01-31T12:00:00Z". TEXT is "" if UNIX_MS is 0 or out of range. */
void clock_date(uint64_t unix_ms, char text[CLOCK_DATE_MAX]);

#endif
