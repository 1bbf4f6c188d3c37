/* in_place: snapshots whose chunks stay in the database file. Before a checkpoint overwrites a page that such
 * a snapshot has, the old page is appended to the file DIR/spool/pages-N. So a snapshot needs room only for
 * the pages that change while it is kept. It ends with the process.
 *
 * A snapshot whose page cannot be saved is lost, and the checkpoint goes on. A reader must check each chunk
 * against its name.
 *
 * Threads: any thread; calls block, also while another one reads a chunk. */
#ifndef QUORATE_SNAPSHOTS_IN_PLACE_H
#define QUORATE_SNAPSHOTS_IN_PLACE_H

#include "base/env.h"
#include "snapshots/chunks/manifest.h"

struct in_place;

/* DIR is kept. Touches no file. Errors: Q_NOMEM. */
int in_place_new(struct env *env, const char *dir, struct in_place **ret_set, struct error *e);
/* Removes all snapshots. Accepts NULL. */
void in_place_free(struct in_place *set);

/* Adds the snapshot M, which the file at PATH holds now, in place of one with the same index and term. After
 * a success M's list of chunks is the set's. Saved pages leave SPARE bytes of the disk free. Errors: those of
 * env_open(), Q_NOMEM. */
int in_place_add(struct in_place *set, const char *path, struct manifest *m, uint64_t spare, struct error *e);
/* Removes the snapshots for which KEEPS returns false. */
void in_place_sweep(struct in_place *set, bool (*keeps)(void *ctx, uint64_t index, uint64_t term), void *ctx);

/* Call before the page at OFFSET of the database file is overwritten or cut off. */
void in_place_before_write(void *set, uint64_t offset);

/* As catalog_read(). Errors: Q_NOT_FOUND the set does not have that snapshot; Q_NOMEM. */
int in_place_manifest(struct in_place *set, uint64_t index, uint64_t term, struct buf *ret_bytes,
                      struct manifest *ret_m, struct error *e);
/* Reads the chunk number CHUNK, which has NAME. Errors: Q_NOT_FOUND the set has no such chunk; Q_CORRUPT it
 * does not match its name; Q_NO_SPACE, Q_NOMEM, Q_IO the snapshot is lost. */
int in_place_read(struct in_place *set, uint64_t index, uint64_t term, uint32_t chunk,
                  const struct chunk_name *name, uint8_t ret_plain[CHUNK_BYTES], size_t *ret_n,
                  struct error *e);

#endif
