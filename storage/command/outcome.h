/* outcome: the outcome of each step of a request (steps.h).
 *
 * Format, little-endian; for each step, in order:
 *     u8  end             enum outcome_end
 *     u8  autocommit      1: no transaction is open after it
 *     DONE:   u8 writes, u64 elapsed_ns, u64 rows_affected, u64 last_rowid,
 *             blob        the items of its result (result.h): nothing or ROWS; of a step that describes, two
 *                         ROWS whose columns are those of the statement, and its parameters
 *     FAILED: u32 code, blob text */
#ifndef QUORATE_STORAGE_COMMAND_OUTCOME_H
#define QUORATE_STORAGE_COMMAND_OUTCOME_H

#include "storage/command/result.h"

enum outcome_end : uint8_t { OUTCOME_SKIPPED, OUTCOME_DONE, OUTCOME_FAILED };

/* All cursors are borrowed. */
struct outcome {
    enum outcome_end end;
    bool autocommit;

    /* DONE. */
    bool writes; /* true unless it only reads */
    uint64_t elapsed_ns, rows_affected;
    int64_t last_rowid;  /* last_insert_rowid() after it */
    struct cursor items; /* for result_next_item(); empty: it has no columns */

    /* FAILED. */
    uint32_t code; /* SQLite's extended result code; see outcome_code_name() */
    struct cursor text;
};

void outcome_put(struct buf *b, const struct outcome *outcome);
/* Returns false at the end, or if the bytes are invalid; C is then bad. */
bool outcome_next(struct cursor *c, struct outcome *ret_outcome);

/* Returns the failure of OUTCOME as Q_SQL, or as Q_CONFLICT with REASON_DEPOSED. The reason comes from its
 * message, or else from its code. */
int outcome_error(const struct outcome *outcome, struct error *e);
/* True if it has failed with SQLITE_ERROR, as a statement does that names a missing table. */
bool outcome_is_plain_error(const struct outcome *outcome);

/* SQLite's name for CODE, such as "SQLITE_CONSTRAINT_UNIQUE"; that of its primary code if it has none, and
 * for CODE & OUTCOME_PRIMARY. Static. */
const char *outcome_code_name(uint32_t code);
enum { OUTCOME_PRIMARY = 0xff };

#endif
