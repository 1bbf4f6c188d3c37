/* difference: writes a chunk as a difference (snapshots/chunks/chunk_over.h), as earlier releases did. */
#ifndef QUORATE_TESTS_UNIT_SNAPSHOTS_DIFFERENCE_H
#define QUORATE_TESTS_UNIT_SNAPSHOTS_DIFFERENCE_H

#include "snapshots/chunks/chunk_over.h"

/* Appends to OUT. N and BASE_N are 1 to CHUNK_BYTES. Errors: what OUT refuses. */
int difference_encode(const uint8_t *plain, size_t n, const struct chunk_name *base_name, const uint8_t *base,
                      size_t base_n, struct buf *out, struct error *e);

#endif
