/* seen: a set of keys that only grows, kept as 64-bit hashes. Two keys with the same hash count as equal, so
 * use it only where a collision costs time or has a cosmetic effect. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_SEEN_H
#define QUORATE_CLI_IMPORT_RECORDS_SEEN_H

#include <stddef.h>
#include <stdint.h>

struct seen {
    uint64_t *slots; /* the hash table; 0 marks an empty slot */
    size_t cap, count;
};

/* A zeroed struct is an empty set. */
void seen_close(struct seen *s);
/* Adds a key, and returns whether it was not there yet. */
bool seen_add(struct seen *s, const void *key, size_t n);
bool seen_has(const struct seen *s, const void *key, size_t n);

#endif
