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
/* Does nothing if the set has NAME. Errors: Q_NOMEM; Q_INVALID if NAME is all zeros, which no chunk hashes
 * to. */
int name_set_add(struct name_set *s, const struct chunk_name *name, struct error *e);
/* The caller closes RET_COPY. Errors: Q_NOMEM. */
int name_set_copy(const struct name_set *s, struct name_set *ret_copy, struct error *e);
void name_set_remove(struct name_set *s, const struct chunk_name *name);
/* Calls EACH for every name, in no order. EACH does not change the set. */
void name_set_each(const struct name_set *s, void (*each)(void *ctx, const struct chunk_name *name),
                   void *ctx);

#endif
