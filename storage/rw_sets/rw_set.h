/* footprint: the rows that a transaction may have read or written. If two footprints do not depend on each
 * other, their transactions give the same rows in either order, but for the ids that they take. A footprint
 * may contain more than the transaction has used, but never less.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_RW_SETS_RW_SET_H
#define QUORATE_STORAGE_RW_SETS_RW_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum access_kind {
    /* Of the rows with certain ids. A table without rowids has all its rows at 0. */
    ACCESS_READS,
    ACCESS_INSERTS,
    ACCESS_CHANGES,   /* updates or deletes */
    ACCESS_OVERTAKES, /* has committed a higher id than these */
    /* Of a whole table. */
    ACCESS_FINDS,    /* a constraint may have found a key: a parent, or a duplicate */
    ACCESS_FREES,    /* may have removed or changed a key */
    ACCESS_TAKES_ID, /* a trigger inserts, so that the id is chosen at the COMMIT */
    ACCESS_KINDS,
};

struct access {
    uint64_t table; /* rw_set_table() */
    enum access_kind kind;
    int64_t first, last;
};

/* Memory of the caller, which may read all of it, and set IS_UNKNOWN; zeros at first. */
struct rw_set {
    bool is_unknown; /* true if it may have used any row */
    struct access *access;
    size_t count, cap;
};

enum { RW_SET_EXACT_MAX = 64 }; /* with more accesses, a new one widens its nearest neighbour */
enum { RW_SET_SLOTS = 64 };     /* a set of tables has one bit for all tables with the same remainder */

/* Returns a case-insensitive hash of a table's name. */
uint64_t rw_set_table(const char *name, size_t n);

void rw_set_close(struct rw_set *set);
/* These three return false if out of memory. F is then unknown. EXACT_MAX replaces RW_SET_EXACT_MAX. */
bool rw_set_add(struct rw_set *set, uint64_t table, enum access_kind kind, int64_t first, int64_t last);
bool rw_set_add_table(struct rw_set *set, uint64_t table, enum access_kind kind);
bool rw_set_add_all(struct rw_set *set, const struct rw_set *more, size_t exact_max);
/* Records that some of the writes in F were rolled back. */
void rw_set_undo(struct rw_set *set);

/* True if the rows may be others when LATER runs before EARLIER. FOUND_OLDER is a set of tables: the keys
 * that LATER has found there are known not to be from EARLIER. */
bool rw_set_depends(const struct rw_set *earlier, const struct rw_set *later, uint64_t found_older);
/* True if an access of KIND in A and one of OTHER_KIND in B have a row in common. */
bool rw_set_meets(const struct rw_set *a, enum access_kind kind, const struct rw_set *b,
                  enum access_kind other_kind);
/* True if A inserts a higher id into some table than B does. */
bool rw_set_overtakes(const struct rw_set *a, const struct rw_set *b);
/* True if F reads and changes no row, other than through constraints. */
bool rw_set_only_inserts(const struct rw_set *set);
/* True if F reads the whole of a table that it writes. Two such transactions always depend on each other. */
bool rw_set_scans_own_table(const struct rw_set *set);

#endif
