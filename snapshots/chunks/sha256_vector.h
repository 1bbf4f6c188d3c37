/* sha256_vector: SHA-256 (FIPS 180-4) of several messages of one length, side by side in the processor's
 * vectors. Without SHA instructions that is several times faster than one message after another. OpenSSL
 * has no public call for it.
 *
 * Threads: any thread. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_SHA256_VECTOR_H
#define QUORATE_SNAPSHOTS_CHUNKS_SHA256_VECTOR_H

#include <stddef.h>
#include <stdint.h>

enum { SHA256_VECTOR_MAX = 8 };

/* True if sha256_vector() is faster than OpenSSL, in this build and on this processor. */
bool sha256_vector_is_faster(void);
/* Hashes the COUNT messages, 1 to SHA256_VECTOR_MAX, that follow each other at P. Each has N bytes, a
 * multiple of 64. */
void sha256_vector(const uint8_t *p, size_t n, unsigned count, uint8_t ret_hashes[][32]);

#endif
