/* chunk: encodes and decodes a piece of a snapshot. A chunk has CHUNK_BYTES plain bytes (the last chunk may
 * be shorter), and its name is their SHA-256. The encoding is the same on disk and on the wire.
 *
 * An encoded chunk, little-endian:
 *    4 bytes  "QCK1"
 *    u8       0: the bytes follow as they are; 1: as one LZ4 block
 *    3 bytes  zero
 *    u32      plain length, 1 to CHUNK_BYTES
 *    u32      stored length: all that follows
 *    bytes
 * A chunk has no checksum of its own: the reader knows the name, and refuses bytes with another hash.
 * Another magic is treated as damage. The reader need not recognize other versions, because the manifest
 * carries the version of the whole snapshot.
 *
 * Threads: any thread. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_CHUNK_H
#define QUORATE_SNAPSHOTS_CHUNKS_CHUNK_H

#include "base/buf.h"

enum {
    CHUNK_BYTES = 256 * 1024,
    CHUNK_NAME_BYTES = 32,
    CHUNK_HEADER_BYTES = 16,
    CHUNK_ENCODED_MAX = CHUNK_BYTES + CHUNK_HEADER_BYTES,
    CHUNK_PAGES = CHUNK_BYTES / 4096,
    CHUNK_HEX = 65, /* size of a name as text, including the terminating zero */
};

struct chunk_name {
    uint8_t sha256[CHUNK_NAME_BYTES];
};

/* Hashes any N bytes, not only a chunk: manifests use the same hash. */
void chunk_name_of(const void *plain, size_t n, struct chunk_name *ret_name);
/* Lower-case hexadecimal. */
void chunk_name_text(const struct chunk_name *name, char ret_text[CHUNK_HEX]);
/* False if TEXT is not exactly what chunk_name_text() writes. */
bool chunk_name_parse(const char *text, struct chunk_name *ret_name);
bool chunk_name_equal(const struct chunk_name *a, const struct chunk_name *b);

/* Appends the encoded chunk to OUT. N is 1 to CHUNK_BYTES. Errors, from OUT: Q_TOO_BIG, Q_NOMEM. */
[[nodiscard]] int chunk_encode(const void *plain, size_t n, struct buf *out, struct error *e);
/* RET_PLAIN has room for CHUNK_BYTES; its content is undefined after a failure. Errors: Q_CORRUPT if the
 * bytes are not an encoded chunk, or do not hash to NAME; the message begins with the name. */
[[nodiscard]] int chunk_decode(const void *p, size_t n, const struct chunk_name *name, uint8_t *ret_plain,
                               size_t *ret_n, struct error *e);
/* Like chunk_decode(), but without the hash, for bytes that another format verifies. Errors: Q_CORRUPT. */
[[nodiscard]] int chunk_unpack(const void *p, size_t n, uint8_t *ret_plain, size_t *ret_n, struct error *e);

#endif
