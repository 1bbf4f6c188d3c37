/* spelling: finds the closest known name for a mistyped word. */
#ifndef QUORATE_BASE_SPELLING_H
#define QUORATE_BASE_SPELLING_H

#include <stddef.h>

/* The number of letters that must be added, removed, replaced or swapped to turn the N bytes at WORD into
 * NAME. Returns a very large distance if either is longer than 32 bytes. */
unsigned spelling_distance(const char *word, size_t n, const char *name);

struct spelling {
    const char *word;
    size_t n;
    const char *best; /* NULL: no name is near enough */
    unsigned distance;
};

/* Compares NAME with the WORD in S, and keeps it as BEST if it is the closest so far and near enough. */
void spelling_try(struct spelling *s, const char *name);

#endif
