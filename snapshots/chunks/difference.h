/* difference: stores a chunk of a backup as its difference to a base, and reads it back. A base is always a
 * whole chunk, so no chunk takes more than two files. A difference holds no bytes of its base.
 *
 * The file has a name of difference_name.h, and this content:
 *    4 bytes  "QCD1". Without them, earlier releases would take the file for a damaged chunk, and remove it
 *    bytes    chunk_over.h
 *
 * Threads: as the store's; calls block. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_DIFFERENCE_H
#define QUORATE_SNAPSHOTS_CHUNKS_DIFFERENCE_H

#include "snapshots/chunks/chunk_store.h"
#include "snapshots/chunks/difference_name.h"

struct difference_base {
    struct chunk_name name;
    size_t n, file_bytes; /* N is 0 if there is no base */
    uint8_t plain[CHUNK_BYTES];
};

/* Reads the whole chunk NAME, and does not hash it. After a failure, BASE->n is 0. Errors: those of
 * chunk_store_get(). */
[[nodiscard]] int difference_read_base(struct chunk_store *s, const struct chunk_name *name,
                                       struct difference_base *base, struct error *e);
/* Reads the chunk NAME from its difference to BASE, and does not hash it. RET_PLAIN has room for CHUNK_BYTES.
 * Errors: those of chunk_store_get(). */
[[nodiscard]] int difference_read(struct chunk_store *s, const struct chunk_name *name,
                                  const struct difference_base *base, uint8_t *ret_plain, size_t *ret_n,
                                  struct error *e);
/* Errors: Q_CORRUPT if the bytes do not hash to NAME. */
[[nodiscard]] int difference_check(const struct chunk_name *name, const uint8_t *plain, size_t n,
                                   struct error *e);
/* Reads the chunk NAME, however it is stored, and checks its hash. Follows a prune of another process that
 * gives the chunk other files. Errors: those of chunk_store_get() and chunk_decode(). */
[[nodiscard]] int difference_load(struct chunk_store *s, const struct chunk_name *name, uint8_t *ret_plain,
                                  size_t *ret_n, struct error *e);
/* Call it when a chunk could not be read from D, with that error as CAUSE. Removes the base if it is damaged,
 * because a copy of it repairs all its differences; else the difference. SCRATCH has room for CHUNK_BYTES.
 * Errors: those of chunk_store_get() and chunk_store_remove(). */
[[nodiscard]] int difference_remove_damaged(struct chunk_store *s, const struct difference_name *d, int cause,
                                            uint8_t *scratch, struct error *e);

/* Stores the chunk NAME as a difference to BASE, which may be none. *RET_BYTES is the size of the file, or 0
 * if the caller has to store the chunk whole. Errors: those of chunk_store_put(). */
[[nodiscard]] int difference_put(struct chunk_store *s, const struct chunk_name *name, const uint8_t *plain,
                                 size_t n, const struct difference_base *base, size_t *ret_bytes,
                                 struct error *e);

#endif
