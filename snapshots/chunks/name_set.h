/* name_set: a hash set of chunk names in memory. Each slot has 32 bytes. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_NAME_SET_H
#define QUORATE_SNAPSHOTS_CHUNKS_NAME_SET_H

#include "snapshots/chunks/chunk.h"

struct name_set {
    struct chunk_name *slot; /* open addressing; the name of zeros is an empty slot */
    size_t slots, count;     /* SLOTS is 0 or a power of two */
};

/* A zeroed struct is an empty set, and may be closed. */
void name_set_close(struct name_set *s);
bool name_set_has(const struct name_set *s, const struct chunk_name *name);
/* Returns the next name that begins with the N bytes of PREFIX, at least 8, or NULL. *CURSOR begins as 0. The
 * cursor and the name are valid until the set changes. */
const struct chunk_name *name_set_next(const struct name_set *s, const uint8_t *prefix, size_t n,
                                       size_t *cursor);
/* Does nothing if the set has NAME. Errors: Q_NOMEM; Q_INVALID if NAME is all zeros, which no chunk hashes
 * to. */
[[nodiscard]] int name_set_add(struct name_set *s, const struct chunk_name *name, struct error *e);
/* The caller closes RET_COPY. Errors: Q_NOMEM. */
[[nodiscard]] int name_set_copy(const struct name_set *s, struct name_set *ret_copy, struct error *e);
void name_set_remove(struct name_set *s, const struct chunk_name *name);
/* Calls EACH for every name, in no order. EACH does not change the set. */
void name_set_each(const struct name_set *s, void (*each)(void *ctx, const struct chunk_name *name),
                   void *ctx);

#endif
