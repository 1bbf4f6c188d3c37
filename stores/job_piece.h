/* job_piece: makes one call of a store's job or of a rule smaller, after it has passed a limit of writes.
 * The size of a piece is a number of rows from 1 to JOB_BATCH, which is the whole.
 *
 * Threads: any. */
#ifndef QUORATE_STORES_JOB_PIECE_H
#define QUORATE_STORES_JOB_PIECE_H

#include "storage/stores/stores.h"

/* Zeroed, it is whole. The fields are private. */
struct job_piece {
    uint64_t rows; /* 0: whole */
    unsigned fits; /* calls since the size has changed */
};

uint64_t job_piece_rows(const struct job_piece *piece);
/* A call for ROWS rows, at least 2, has passed a limit. */
void job_piece_halve(struct job_piece *piece, uint64_t rows);
/* A call has kept the limits. The piece grows again, so that a few large rows do not slow down the rest. */
void job_piece_fitted(struct job_piece *piece);

/* The parameter of a store's job that says how much one call does, such as max=1000 or bytes=1000000. */
struct job_size_parameter {
    struct stores_text name;
    uint64_t whole; /* its default; 0: the job has no such parameter */
};

struct job_size_parameter job_size_parameter_of(const struct stores_procedure *job);

/* The first rows of those that a rule has found. */
struct job_keys {
    uint64_t rows;
    int64_t last_rowid;
    bool leaves_some;
};

/* FOUND is the column "keys" of a rule's NAME.ready. Appends the same for at most ROWS of its rows to OUT. */
struct job_keys job_keys_take(struct cursor found, uint64_t rows, struct buf *out);

#endif
