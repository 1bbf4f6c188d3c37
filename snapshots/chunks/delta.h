/* delta: encodes a chunk as its difference to a base that only the receiver has. The receiver sends a short
 * sum of each block of its base, so the sender does not need the base.
 *
 * A block is 256 bytes, because changes all over a table touch many pages, but little of each. A row that
 * grows moves other rows within its page, so the sender searches the whole page for each block of that page.
 * A page's checksum (storage/sqlite/page_sum.h), its last 8 bytes, changes with every change of the page. It
 * belongs to no block: the receiver computes it.
 *
 * A sum has two bytes, so different blocks may have equal sums. The result then does not hash to the chunk's
 * name, and the receiver must fetch the whole chunk. A block matches at another offset only together with the
 * block after it, and neither may be zeros. Sums are keyed with the name of the wanted chunk, so that no
 * client can write rows that always collide, and a collision is unlikely to recur in a later snapshot.
 *
 * The sums on the wire: for each block a u16, little-endian: the upper 16 bits of H * K. H is the block as a
 * number in base B whose digits are its bytes, most significant first; all modulo 2^64. B is the first 8
 * bytes of the name, with the lowest three bits set to 101. K is the next 8 bytes, with the lowest bit set.
 * Bytes beyond the end of the base count as zeros.
 *
 * A delta, little-endian:
 *    4 bytes  "QDL1"
 *    u32      plain length of the chunk: 1 to 64 whole pages
 *    u64      XXH3-64 of the sums in the request, which identifies the base
 *    bytes    an encoded chunk (chunk.h), of which the plain bytes are:
 *       u64      which pages have zeros for a checksum, bit 0 for the first: those that were never written
 *                and SQLite's lock page; the others have the right one
 *       for each page: u8 how many copies, at most 16, and for each
 *          u16   number of new bytes before the copy
 *          u8    the blocks to copy from the same page of the base: the first block in the upper four bits,
 *                the number of further blocks in the lower four
 *       bytes    the new bytes of all pages. After its last copy a page has new bytes up to its checksum
 *
 * Threads: any thread. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_DELTA_H
#define QUORATE_SNAPSHOTS_CHUNKS_DELTA_H

#include "snapshots/chunks/chunk.h"

enum {
    DELTA_BLOCK_BYTES = 256,
    DELTA_BLOCKS = CHUNK_BYTES / DELTA_BLOCK_BYTES,
    DELTA_SUMS_BYTES = 2 * DELTA_BLOCKS,
    DELTA_HEADER_BYTES = 16,
    DELTA_ENCODED_MAX = DELTA_HEADER_BYTES + CHUNK_ENCODED_MAX,
};

/* Computes the block sums of the N bytes of BASE, at most CHUNK_BYTES, for a delta to the chunk WANTED. */
void delta_sums(const void *base, size_t n, const struct chunk_name *wanted,
                uint8_t ret_sums[DELTA_SUMS_BYTES]);
/* Appends to OUT the delta from a base with BASE_SUMS to the chunk NAME. Errors: Q_CORRUPT if the chunk is
 * not whole pages; those of OUT. */
[[nodiscard]] int delta_encode(const void *plain, size_t n, const struct chunk_name *name,
                               const uint8_t base_sums[DELTA_SUMS_BYTES], struct buf *out, struct error *e);
/* CHUNK is the chunk's number in the snapshot, which page checksums depend on. RET_PLAIN has room for
 * CHUNK_BYTES and does not overlap BASE; its content is undefined after a failure. Errors: Q_CORRUPT if the
 * bytes are not a delta; Q_CONFLICT if the result is not the chunk NAME, because the base has changed since
 * its sums were sent or two sums collided: request the whole chunk. */
[[nodiscard]] int delta_apply(const void *p, size_t len, const uint8_t *base, size_t base_n, uint32_t chunk,
                              const struct chunk_name *name, uint8_t *ret_plain, size_t *ret_n,
                              struct error *e);
/* Like delta_apply(), but checks neither the base nor the result, which the caller must hash. Errors:
 * Q_CORRUPT. */
[[nodiscard]] int delta_unpack(const void *p, size_t len, const uint8_t *base, size_t base_n, uint32_t chunk,
                               uint8_t *ret_plain, size_t *ret_n, struct error *e);

#endif
