#include "snapshots/chunks/chunk_batch.h"

#include <assert.h>
#include <string.h>

enum { VECTOR_MIN = 3 }; /* sha256_vector() takes as long for one chunk as for eight */

void chunk_batch_add(struct chunk_batch *b, uint32_t number, size_t bytes)
{
    assert(b->count < CHUNK_BATCH_MAX && bytes <= CHUNK_BYTES);
    b->of[b->count].number = number;
    b->of[b->count++].bytes = bytes;
}

void chunk_batch_name(struct chunk_batch *b)
{
    uint8_t hashes[CHUNK_BATCH_MAX][CHUNK_NAME_BYTES];
    bool uses_vector = b->count >= VECTOR_MIN && sha256_vector_is_faster();

    if (uses_vector) {
        sha256_vector((const uint8_t *)b->plain, CHUNK_BYTES, b->count, hashes);
    }
    for (unsigned i = 0; i < b->count; i++) {
        if (uses_vector && b->of[i].bytes == CHUNK_BYTES) {
            memcpy(b->of[i].name.sha256, hashes[i], CHUNK_NAME_BYTES);
        } else {
            chunk_name_of(b->plain[i], b->of[i].bytes, &b->of[i].name);
        }
    }
}
