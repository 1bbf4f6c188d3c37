/* rw_set: the read set and the write set of a transaction or a single write.
 *
 *     access    one kind of use of a range of row ids in one table. A set is a list of accesses.
 *     unknown   A set is unknown if its transaction may have used any row.
 *     depends   A later transaction depends on an earlier one if running them in the other order may give
 *               different rows. Different row ids alone do not count.
 *
 * A set may contain more than the transaction has used, but never less. So rw_set_depends() has false
 * positives, but no false negatives.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_RW_SETS_RW_SET_H
#define QUORATE_STORAGE_RW_SETS_RW_SET_H

#include <stddef.h>
#include <stdint.h>

enum access_kind {
    /* Accesses to a range of row ids. In a table without rowids, all rows have the id 0. */
    ACCESS_READS,
    ACCESS_INSERTS,
    ACCESS_CHANGES,   /* updates or deletes */
    ACCESS_OVERTAKES, /* has committed a higher row id than these (row_ids.h) */
    /* Accesses to a whole table. */
    ACCESS_FINDS,    /* a constraint may have found a key: a parent, or a duplicate */
    ACCESS_FREES,    /* may have removed or changed a key */
    ACCESS_TAKES_ID, /* a trigger inserts a row, whose id SQLite chooses at the COMMIT */
    ACCESS_KINDS,
};

struct access {
    uint64_t table; /* rw_set_table() */
    enum access_kind kind;
    int64_t first, last;
};

/* The caller provides the memory, which starts zeroed. It may read all fields, and set IS_UNKNOWN. */
struct rw_set {
    bool is_unknown; /* true if it may have used any row */
    struct access *access;
    size_t count, cap;
};

enum { RW_SET_EXACT_MAX = 64 }; /* beyond this many accesses, a new one widens the nearest range */
enum { RW_SET_SLOTS = 64 };     /* in a bit set of tables, a table has the bit hash % RW_SET_SLOTS */

/* Returns a case-insensitive hash of a table's name. */
uint64_t rw_set_table(const char *name, size_t n);

void rw_set_close(struct rw_set *set);
/* These three return false if there is no memory; SET is then unknown. EXACT_MAX replaces
 * RW_SET_EXACT_MAX. */
bool rw_set_add(struct rw_set *set, uint64_t table, enum access_kind kind, int64_t first, int64_t last);
bool rw_set_add_table(struct rw_set *set, uint64_t table, enum access_kind kind);
bool rw_set_add_all(struct rw_set *set, const struct rw_set *more, size_t exact_max);
/* Records that some of the writes in SET were rolled back. Undoing an insert frees its keys. */
void rw_set_undo(struct rw_set *set);

/* True if LATER depends on EARLIER. FOUND_OLDER is a bit set of tables: the caller knows that no key which
 * the constraints of LATER have found in them was inserted by EARLIER. */
bool rw_set_depends(const struct rw_set *earlier, const struct rw_set *later, uint64_t found_older);
/* True if an access of KIND in A and one of OTHER_KIND in B have a row in common. */
bool rw_set_meets(const struct rw_set *a, enum access_kind kind, const struct rw_set *b,
                  enum access_kind other_kind);
/* True if A inserts a higher id into some table than B does. */
bool rw_set_overtakes(const struct rw_set *a, const struct rw_set *b);
/* True if SET neither reads nor changes an existing row, other than through constraints. */
bool rw_set_only_inserts(const struct rw_set *set);
/* True if SET reads a whole table that it also writes. Two such transactions always depend on each other. */
bool rw_set_scans_own_table(const struct rw_set *set);

#endif
