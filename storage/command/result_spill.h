/* result_spill: keeps the rows of a large read out of memory. While a reader makes a result (result.h), it
 * moves every RESULT_PIECE_BYTES of whole rows or keys to a spill, and leaves a reference in their place.
 * Such a result never leaves its node, and is read with the same spill.
 *
 * Threads: one at a time. All functions take NULL for "no spill". */
#ifndef QUORATE_STORAGE_COMMAND_RESULT_SPILL_H
#define QUORATE_STORAGE_COMMAND_RESULT_SPILL_H

#include "base/buf.h"

enum {
    RESULT_PIECE_BYTES = 4 * 1024 * 1024,
    RESULT_ROW_MAX = 256 * 1024 * 1024, /* bytes of one row, where there is a spill */
};

/* The owner embeds this struct and sets the public fields; the rest starts zeroed. */
struct result_spill {
    /* Stores N bytes. Returns false if it cannot; they then stay in the result, whose own limit applies. */
    bool (*put)(struct result_spill *, const void *p, size_t n, uint64_t *ret_at);
    /* Gets the bytes of a put, borrowed until the next call. Returns false if they cannot be read. */
    bool (*get)(struct result_spill *, uint64_t at, size_t n, struct cursor *ret_bytes);
    bool renews; /* set by PUT to restart the statement's time limit */

    /* Private. */
    size_t rows_at, max; /* offset of the result's unspilled rows; the result's own limit */
    struct cursor piece;
};

/* To write a result, call begin() before the first row of an item, row() after each row, and end() after the
 * last, also after a failure. row() returns true if the time limit restarts. */
void result_spill_begin(struct result_spill *s, struct buf *result);
bool result_spill_row(struct result_spill *s, struct buf *result);
void result_spill_end(struct result_spill *s, struct buf *result);

/* To read a result: returns the cursor for the next result_next_row() or result_next_key(), and for the
 * values that follow. That is RESULT, or a cursor in a spilled piece. RESULT becomes bad if a piece is bad or
 * cannot be read. */
struct cursor *result_spill_next(struct result_spill *s, struct cursor *result);
/* Call before reading the same rows again, if they were not read to their end. */
void result_spill_rewind(struct result_spill *s);

#endif
