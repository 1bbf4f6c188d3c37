/* rush: the last seconds of each round of the stream clients. They do not pause then, so the write lock is
 * passed on. Any other write ends a chain of transactions, so the other clients pause for a part of that
 * time. */
#ifndef QUORATE_TESTS_SIM_RUSH_H
#define QUORATE_TESTS_SIM_RUSH_H

#include <stdint.h>

enum { RUSH_ROUND_US = 21000000, RUSH_US = 3000000, RUSH_ALONE_US = 2000000 };

/* 0 during a rush. */
static inline uint64_t rush_begins_in_us(uint64_t now_us)
{
    uint64_t left_us = RUSH_ROUND_US - now_us % RUSH_ROUND_US;

    return left_us > RUSH_US ? left_us - RUSH_US : 0;
}

/* How long another client still rests at NOW_US. */
static inline uint64_t rush_rest_us(uint64_t now_us)
{
    uint64_t left_us = RUSH_ROUND_US - now_us % RUSH_ROUND_US;

    return left_us <= RUSH_ALONE_US ? left_us : 0;
}

#endif
