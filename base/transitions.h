/* transitions: the table of a state machine, which names the states that may follow each state. One function
 * of the machine changes the state, and calls transitions_check(). A transition that the table lacks is made
 * all the same: the machine keeps the broken rule, and its function NAME_check_state() returns it.
 *
 *     static const struct transitions transitions[STATES] = {
 *         TRANSITIONS_FROM("lamp", OFF, ON, BROKEN),
 *         TRANSITIONS_FROM("lamp", ON, OFF, BROKEN),
 *         TRANSITIONS_LAST("lamp", BROKEN),
 *     }; */
#ifndef QUORATE_BASE_TRANSITIONS_H
#define QUORATE_BASE_TRANSITIONS_H

#include <stddef.h>
#include <stdint.h>

/* The row of one state. */
struct transitions {
    uint32_t next; /* a bit for each state that may follow */
    const char *rule;
};

/* The row of STATE, with at most six states that may follow. States are below 31. */
#define TRANSITIONS_FROM(module, state, ...)                                                                 \
    [state] = {TRANSITIONS_BITS(__VA_ARGS__, 31, 31, 31, 31, 31, 31),                                        \
               module ": " #state " is followed only by " #__VA_ARGS__}
#define TRANSITIONS_LAST(module, state) [state] = {0, module ": no state follows " #state}
#define TRANSITIONS_BITS(a, b, c, d, e, f, ...)                                                              \
    (1U << (a) | 1U << (b) | 1U << (c) | 1U << (d) | 1U << (e) | 1U << (f))

/* For a machine that asserts its transitions instead. */
static inline bool transitions_allow(const struct transitions *row, unsigned next)
{
    return (row->next >> next & 1) != 0;
}

/* If ROW does not allow the state NEXT, sets *BROKEN to its rule, unless *BROKEN is set already. */
static inline void transitions_check(const struct transitions *row, unsigned next, const char **broken)
{
    if (!transitions_allow(row, next) && *broken == NULL) {
        *broken = row->rule;
    }
}

#endif
