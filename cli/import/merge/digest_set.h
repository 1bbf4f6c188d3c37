/* digest_set: a set of texts of any size in constant memory: a hash table of their 128-bit digests in a
 * temporary file. Errors of all functions: Q_IO, Q_NO_SPACE. */
#ifndef QUORATE_CLI_IMPORT_MERGE_DIGEST_SET_H
#define QUORATE_CLI_IMPORT_MERGE_DIGEST_SET_H

#include <stdio.h>

#include "base/error.h"

struct digest_set {
    FILE *file;
    uint64_t slots, room; /* the number of slots in the hash table, and how many more texts may be added */
};

/* Creates a set for up to MOST texts. The caller closes it even after an error. */
[[nodiscard]] int digest_set_init(struct digest_set *s, uint64_t most, struct error *e);
/* Closes the set, which may also be a zeroed struct. */
void digest_set_close(struct digest_set *s);
/* Sets RET_HAS if TEXT was already in the set, and inserts it if ADDS is true. Errors also: Q_TOO_BIG if the
 * set is full. */
[[nodiscard]] int digest_set_find(struct digest_set *s, const char *text, bool adds, bool *ret_has,
                                  struct error *e);

#endif
