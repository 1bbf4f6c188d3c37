/* chunk_batch: collects plain chunks, and names them together, which is faster (sha256_vector.h).
 *
 * Threads: any thread, one at a time per object. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_CHUNK_BATCH_H
#define QUORATE_SNAPSHOTS_CHUNKS_CHUNK_BATCH_H

#include "snapshots/chunks/chunk.h"
#include "snapshots/chunks/sha256_vector.h"

enum { CHUNK_BATCH_MAX = SHA256_VECTOR_MAX };

/* Too large for a stack. Set COUNT to 0 to empty it. */
struct chunk_batch {
    uint8_t plain[CHUNK_BATCH_MAX][CHUNK_BYTES];
    unsigned count;
    struct {
        uint32_t number; /* for the caller */
        size_t bytes;
        struct chunk_name name; /* set by chunk_batch_name() */
    } of[CHUNK_BATCH_MAX];
};

/* Adds the chunk whose BYTES the caller has put into B->plain[B->count]. */
void chunk_batch_add(struct chunk_batch *b, uint32_t number, size_t bytes);
void chunk_batch_name(struct chunk_batch *b);

#endif
