/* spelling: finds the name that a mistyped one was meant to be. */
#ifndef QUORATE_BASE_SPELLING_H
#define QUORATE_BASE_SPELLING_H

#include <stddef.h>

/* How many letters must be added, removed, replaced or swapped to make NAME of the N bytes at WORD. Words of
 * more than 32 bytes are far from everything. */
unsigned spelling_distance(const char *word, size_t n, const char *name);

struct spelling {
    const char *word;
    size_t n;
    const char *best; /* NULL: no name is near enough */
    unsigned distance;
};

/* Offers one NAME, which is kept, for the WORD in S. */
void spelling_try(struct spelling *s, const char *name);

#endif
