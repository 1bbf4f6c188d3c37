/* apply_entry: store_apply_some() for one entry with the payload P. */
#ifndef QUORATE_TESTS_LIB_APPLY_ENTRY_H
#define QUORATE_TESTS_LIB_APPLY_ENTRY_H

#include "storage/engine/store.h"

[[nodiscard]] static inline int apply_entry(struct store *s, uint64_t index, uint64_t term, const void *p,
                                            size_t n, struct buf *results, struct error *e)
{
    struct store_entry entry = {.index = index, .term = term, .p = p, .n = n};
    unsigned applied;

    return store_apply_some(s, &entry, 1, results, &applied, e);
}

#endif
