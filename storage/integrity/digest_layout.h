/* digest_layout: how the rows of a table are hashed, so that ALTER TABLE leaves their hashes as they are.
 *
 * A table begins with the plain layout: the seed is the hash of its name, and all stored columns count. With
 * ABILITY_STABLE_SUMS, a table that has rows keeps its seed when it is renamed. When it gets a column, the
 * layout notes the value that the existing rows show there: the absent value. A row is hashed without those
 * of its last columns that were added so, and have their absent value.
 *
 * The layout follows from the entries of the log, so it is equal on all nodes. It does not follow from the
 * content, so it is saved with the sums, little-endian:
 *     u64 seed
 *     u32 number of added columns; then for each:
 *         u32 length of the absent value, in the bytes that digest_table.h defines
 *         16 bytes: those bytes, filled with zeros; or, if there are more, their XXH3-128 (u64 low, high) */
#ifndef QUORATE_STORAGE_INTEGRITY_DIGEST_LAYOUT_H
#define QUORATE_STORAGE_INTEGRITY_DIGEST_LAYOUT_H

#include "base/buf.h"

typedef unsigned __int128 digest_sum;

struct digest_layout {
    uint64_t seed;
    uint32_t added;  /* how many of the last stored columns have an absent value */
    uint8_t *absent; /* those values, as they are saved; owned */
};

/* Gives TO, which has no added columns, the layout FROM. Errors: Q_NOMEM. */
[[nodiscard]] int digest_layout_copy(struct digest_layout *to, const struct digest_layout *from,
                                     struct error *e);
void digest_layout_close(struct digest_layout *l);

/* Notes a new last column, whose absent value is the N bytes at VALUE. Errors: Q_NOMEM. */
[[nodiscard]] int digest_layout_add(struct digest_layout *l, const uint8_t *value, size_t n, struct error *e);
/* True if the N bytes at VALUE are the absent value of the added column COLUMN, which counts from 0. */
bool digest_layout_is_absent(const struct digest_layout *l, uint32_t column, const uint8_t *value, size_t n);
/* The hash of the absent values; 0 without any. It is part of the table's sum, in place of these values in
 * the rows. */
digest_sum digest_layout_sum(const struct digest_layout *l);
/* The part of the digest for a table with this SEED, NAME_HASH and SUM. Two tables can have one seed after a
 * rename, so the sum is multiplied by an odd number that tells them apart. It is 1 for the plain seed. */
digest_sum digest_layout_share(uint64_t seed, uint64_t name_hash, digest_sum sum);

void digest_layout_put(const struct digest_layout *l, struct buf *out);
/* Reads what digest_layout_put() wrote, or makes C bad. The result borrows C's bytes: do not close it. */
struct digest_layout digest_layout_get(struct cursor *c);

#endif
