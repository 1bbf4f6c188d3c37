/* naming: names the chunks of a private snapshot (in_place.h). It reads and hashes only the chunks that have
 * no cached name. A page that fails its checksum fails the step, because a bad page must not get a valid
 * hash.
 *
 * Threads: any thread, one at a time per object; calls block. */
#ifndef QUORATE_SNAPSHOTS_NAMING_H
#define QUORATE_SNAPSHOTS_NAMING_H

#include "snapshots/chunks/chunk_batch.h"
#include "snapshots/in_place.h"

/* The caller sets the first three fields, and zeroes the rest. */
struct naming {
    struct in_place *set;
    uint64_t number; /* of the snapshot */
    uint32_t chunks;

    uint32_t named, hashed; /* chunks so far; it is complete when NAMED is CHUNKS */
    uint64_t hashed_bytes;
};

/* Hashes up to CHUNK_BATCH_MAX more chunks, with BATCH as its buffer. Errors: those of in_place_read_pages();
 * no step may follow. */
[[nodiscard]] int naming_step(struct naming *n, struct chunk_batch *batch, struct error *e);

#endif
