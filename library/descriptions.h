/* descriptions: caches the columns and parameters of the statements that a connection has prepared recently.
 * While the schema cannot change, a program that prepares the same statement for each row needs no request to
 * prepare it.
 *
 * Threads: one at a time. */
#ifndef QUORATE_LIBRARY_DESCRIPTIONS_H
#define QUORATE_LIBRARY_DESCRIPTIONS_H

#include "library/stream_call.h"

enum { DESCRIPTIONS_MAX = 16 };

/* Zeroed at first. */
struct descriptions {
    struct description *kept[DESCRIPTIONS_MAX];
    unsigned next; /* the one to replace */
};

/* RET_OUTCOMES is a copy of the answer to STEPS. False: there is none, or no memory for the copy. */
bool descriptions_find(const struct descriptions *d, const struct steps *steps,
                       struct call_result *ret_outcomes);
/* Copies both, unless they are large or memory is short. */
void descriptions_keep(struct descriptions *d, const struct steps *steps, const struct call_result *outcomes);
/* Leaves it zeroed. */
void descriptions_clear(struct descriptions *d);

#endif
