/* result_spill: keeps the rows of a large read out of memory. While a reader makes a result (result.h), it
 * gives each RESULT_PIECE_BYTES of whole rows or keys to a spill, and leaves a reference in their place. Such
 * a result never leaves its node, and is read with the same spill.
 *
 * Threads: one at a time. All functions take NULL for "no spill". */
#ifndef QUORATE_STORAGE_COMMAND_RESULT_SPILL_H
#define QUORATE_STORAGE_COMMAND_RESULT_SPILL_H

#include "base/buf.h"

enum {
    RESULT_PIECE_BYTES = 4 * 1024 * 1024,
    RESULT_ROW_MAX = 256 * 1024 * 1024, /* bytes of one row, where there is a spill */
};

/* Its owner embeds it and fills the first part; the rest begins as zeros. */
struct result_spill {
    /* Keeps N bytes. False: it cannot; they stay in the result, whose own limit holds then. */
    bool (*put)(struct result_spill *, const void *p, size_t n, uint64_t *ret_at);
    /* The bytes of a put, borrowed until the next call. False: they cannot be read. */
    bool (*get)(struct result_spill *, uint64_t at, size_t n, struct cursor *ret_bytes);
    bool renews; /* set by PUT: the time limit of the statement begins again */

    /* Private. */
    size_t rows_at, max; /* of the result: where its rows begin that are not given yet; its own limit */
    struct cursor piece;
};

/* Making a result: begin() before the first row of an item, row() behind each, end() behind the last, also
 * after a failure. row() returns whether the time limit begins again. */
void result_spill_begin(struct result_spill *s, struct buf *result);
bool result_spill_row(struct result_spill *s, struct buf *result);
void result_spill_end(struct result_spill *s, struct buf *result);

/* Reading a result: the cursor for the next result_next_row() or result_next_key(), and for the values behind
 * it. That is RESULT, or one in a piece. RESULT is bad if a piece is, or cannot be read. */
struct cursor *result_spill_next(struct result_spill *s, struct cursor *result);
/* Before the same rows are read again, if they were not read to their end. */
void result_spill_rewind(struct result_spill *s);

#endif
