/* time_text: a point in time, as messages about backups show it. Threads: any. */
#ifndef QUORATE_BASE_TIME_TEXT_H
#define QUORATE_BASE_TIME_TEXT_H

#include <stdint.h>

struct time_text {
    char text[32];
};

/* "2026-03-05T14:03:10.250Z"; "an unknown time" for 0. */
struct time_text time_text(uint64_t unix_ms);

#endif
