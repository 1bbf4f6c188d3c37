/* in_place: snapshots whose chunks stay in the database file. Before a checkpoint overwrites a page that such
 * a snapshot has, the old page is appended to the file DIR/spool/pages-N. So a snapshot needs room only for
 * the pages that change while it is kept. It outlasts a replacement of the file, and ends with the process. A
 * snapshot whose page cannot be saved is lost, and the checkpoint goes on.
 *
 * A new snapshot is private: only its owner reads it, by its number. With a manifest (naming.h) it is
 * published, and is read by index and term. The set caches the name of each chunk until that chunk changes.
 *
 * Threads: any thread. Calls block, also while another one reads a chunk, unless they say otherwise. */
#ifndef QUORATE_SNAPSHOTS_IN_PLACE_H
#define QUORATE_SNAPSHOTS_IN_PLACE_H

#include "base/env.h"
#include "snapshots/chunks/manifest.h"

struct in_place;

/* DIR is kept until in_place_close(). Touches no file. Errors: Q_NOMEM. */
[[nodiscard]] int in_place_new(struct env *env, const char *dir, struct in_place **ret_set, struct error *e);
/* Removes all snapshots, and releases SET. Other holders then find no snapshot. Accepts NULL. */
void in_place_close(struct in_place *set);
/* For a reader that may outlive the node. They do not block, and accept NULL. */
struct in_place *in_place_hold(struct in_place *set);
void in_place_release(struct in_place *set);

/* The watcher for page_vfs_watch(). */
void in_place_before_write(void *set, uint64_t offset);

struct in_place_counts {
    uint64_t added;       /* the number of the last snapshot */
    uint64_t replaced;    /* how often the database file was replaced */
    uint64_t saved_bytes; /* of the old pages of all snapshots */
    unsigned private_snapshots;
};
/* Does not block. */
struct in_place_counts in_place_counts(const struct in_place *set);
/* Removes the published snapshots for which KEEPS returns false, and the private ones up to the number LAST.
 */
void in_place_sweep(struct in_place *set, uint64_t last,
                    bool (*keeps)(void *ctx, uint64_t index, uint64_t term), void *ctx);

/* ---- private snapshots ---- */

/* Adds a snapshot of the first BYTES of the database file at PATH, which must not change during the call.
 * Saved pages leave SPARE bytes of the disk free. Errors: those of env_open(); Q_INVALID if BYTES is not
 * whole pages; Q_TOO_BIG, Q_NOMEM, Q_CLOSED. */
[[nodiscard]] int in_place_add(struct in_place *set, const char *path, uint64_t bytes, uint64_t spare,
                               uint64_t *ret_number, struct error *e);
/* Does nothing if there is no such private snapshot. */
void in_place_remove(struct in_place *set, uint64_t number);
/* Reads the chunk number CHUNK, and checks its pages. Errors: Q_CORRUPT, Q_IO the current database file is
 * damaged or unreadable; Q_NOT_FOUND the snapshot is lost or removed; Q_NOMEM. */
[[nodiscard]] int in_place_read_pages(struct in_place *set, uint64_t number, uint32_t chunk,
                                      uint8_t ret_plain[CHUNK_BYTES], size_t *ret_n, struct error *e);
/* Gives CHUNK its cached name, and returns true; false if there is none. */
bool in_place_reuse_name(struct in_place *set, uint64_t number, uint32_t chunk);
/* Gives CHUNK, whose N bytes are PLAIN, its NAME. */
void in_place_set_name(struct in_place *set, uint64_t number, uint32_t chunk, const uint8_t *plain, size_t n,
                       const struct chunk_name *name);
/* Empties the cache of names. */
void in_place_forget_names(struct in_place *set);
/* Publishes a snapshot whose chunks all have names, in place of one with the same index and term. HEAD is its
 * manifest without sizes, chunks and hash. Errors: Q_NOT_FOUND as above; Q_NOMEM. */
[[nodiscard]] int in_place_publish(struct in_place *set, uint64_t number, const struct manifest *head,
                                   struct error *e);

/* ---- published snapshots ----
 * Errors: Q_NOT_FOUND the set has no such snapshot or chunk; Q_CORRUPT the snapshot is lost, damaged or
 * unreadable, so take another one; Q_NOMEM, Q_CLOSED. */

/* Calls EACH for those that are not lost, the oldest first. M is borrowed. EACH must not use SET. */
void in_place_each(struct in_place *set, void (*each)(void *ctx, const struct manifest *m), void *ctx);
/* The caller closes RET_M. RET_BYTES, if not NULL, is emptied and receives the encoded manifest. */
[[nodiscard]] int in_place_manifest(struct in_place *set, uint64_t index, uint64_t term,
                                    struct buf *ret_bytes, struct manifest *ret_m, struct error *e);
/* Reads the chunk NAME, and checks that it has the bytes that got this name. INDEX 0 means any snapshot. */
[[nodiscard]] int in_place_read(struct in_place *set, uint64_t index, uint64_t term,
                                const struct chunk_name *name, uint8_t ret_plain[CHUNK_BYTES], size_t *ret_n,
                                struct error *e);
/* The same, but empties RET_ENCODED and puts the encoded chunk there; its delta, unless BASE_SUMS is NULL. */
[[nodiscard]] int in_place_read_encoded(struct in_place *set, uint64_t index, uint64_t term,
                                        const struct chunk_name *name, const uint8_t *base_sums,
                                        struct buf *ret_encoded, struct error *e);

#endif
