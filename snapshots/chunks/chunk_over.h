/* chunk_over: encodes a chunk as its difference to another one, the base, for backups (difference.h). (A
 * delta, delta.h, is made by a node that does not have the base.)
 *
 * Format, little-endian:
 *    4 bytes  "QCO1"
 *    u32      plain length, 1 to CHUNK_BYTES
 *   32 bytes  name of the base
 *    for each page of 4096 bytes (the last may be short):
 *    u16      length of the following bytes. 0: the page equals the base's page at the same offset
 *    bytes    if they have the page's length, the plain page. Otherwise one LZ4 block whose dictionary is the
 *             base's page at the same offset, so that data that moved within the page is found too
 * Like an encoded chunk (chunk.h), it has no checksum of its own.
 *
 * Threads: any thread. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_CHUNK_OVER_H
#define QUORATE_SNAPSHOTS_CHUNKS_CHUNK_OVER_H

#include "snapshots/chunks/chunk.h"

enum {
    CHUNK_OVER_HEADER_BYTES = 40,
    CHUNK_OVER_MAX = CHUNK_OVER_HEADER_BYTES + CHUNK_BYTES + 2 * CHUNK_PAGES
};

/* Appends to OUT, and stops as soon as OUT is full. N is 1 to CHUNK_BYTES. Errors, from OUT: Q_TOO_BIG,
 * Q_NOMEM. */
[[nodiscard]] int chunk_over_encode(const uint8_t *plain, size_t n, const struct chunk_name *base_name,
                                    const uint8_t *base, size_t base_n, struct buf *out, struct error *e);
/* True if the bytes begin with the header of a difference. RET_BASE_NAME is then the name of its base. */
bool chunk_over_base(const void *p, size_t len, struct chunk_name *ret_base_name);
/* RET_PLAIN has room for CHUNK_BYTES and does not overlap BASE. Nothing is hashed. Q_CORRUPT. */
[[nodiscard]] int chunk_over_decode(const void *p, size_t len, const uint8_t *base, size_t base_n,
                                    uint8_t *ret_plain, size_t *ret_n, struct error *e);

#endif
