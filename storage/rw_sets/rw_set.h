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
    ACCESS_CHANGES, /* updates or deletes */
    ACCESS_PASSES,  /* has committed a higher id than these */
    /* Of a whole table. */
    ACCESS_FINDS,    /* a constraint may have found a key: a parent, or a duplicate */
    ACCESS_FREES,    /* may have removed or changed a key */
    ACCESS_TAKES_ID, /* a trigger inserts, so that the id is chosen at the COMMIT */
    ACCESS_KINDS,
};

struct access {
    uint64_t table; /* footprint_table() */
    enum access_kind kind;
    int64_t first, last;
};

/* Memory of the caller, which may read all of it, and set IS_UNKNOWN; zeros at first. */
struct footprint {
    bool is_unknown; /* true if it may have used any row */
    struct access *access;
    size_t count, cap;
};

enum { FOOTPRINT_EXACT_MAX = 64 }; /* with more accesses, a new one widens its nearest neighbour */
enum { FOOTPRINT_SLOTS = 64 };     /* a set of tables has one bit for all tables with the same remainder */

/* Returns a case-insensitive hash of a table's name. */
uint64_t footprint_table(const char *name, size_t n);

void footprint_close(struct footprint *f);
/* These three return false if out of memory. F is then unknown. EXACT_MAX replaces FOOTPRINT_EXACT_MAX. */
bool footprint_add(struct footprint *f, uint64_t table, enum access_kind kind, int64_t first, int64_t last);
bool footprint_add_table(struct footprint *f, uint64_t table, enum access_kind kind);
bool footprint_add_all(struct footprint *f, const struct footprint *more, size_t exact_max);
/* Records that some of the writes in F were rolled back. */
void footprint_undo(struct footprint *f);

/* True if the rows may be others when LATER runs before EARLIER. FOUND_OLDER is a set of tables: the keys
 * that LATER has found there are known not to be from EARLIER. */
bool footprint_depends(const struct footprint *earlier, const struct footprint *later, uint64_t found_older);
/* True if an access of KIND in A and one of OTHER_KIND in B have a row in common. */
bool footprint_meets(const struct footprint *a, enum access_kind kind, const struct footprint *b,
                     enum access_kind other_kind);
/* True if A inserts a higher id into some table than B does. */
bool footprint_passes(const struct footprint *a, const struct footprint *b);
/* True if F reads and changes no row, other than through constraints. */
bool footprint_only_inserts(const struct footprint *f);
/* True if F reads the whole of a table that it writes. Two such transactions always depend on each other. */
bool footprint_scans_own_table(const struct footprint *f);

#endif
