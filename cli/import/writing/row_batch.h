/* row_batch: the rows of one request, with their input lines. Consecutive rows with the same columns become
 * one INSERT (insert.h). If that would make many statements and the key is unique, all rows with the same
 * columns become one INSERT, regardless of their order. */
#ifndef QUORATE_CLI_IMPORT_WRITING_ROW_BATCH_H
#define QUORATE_CLI_IMPORT_WRITING_ROW_BATCH_H

#include "cli/import/records/insert.h"

/* The rows of one request. A zeroed struct is an empty batch. */
struct row_batch {
    unsigned count;     /* the number of rows in the batch */
    unsigned values;    /* the total number of column values in the batch's rows */
    size_t input_bytes; /* the number of bytes that the batch's rows occupy in the input file */
    struct buf rows;
    /* The offset in the buffer `rows` at which the column names of the last added row are stored. */
    size_t names_at;
    unsigned runs; /* the number of groups of consecutive rows that have equal column lists */
};

void row_batch_close(struct row_batch *b);
/* Empties the batch, but keeps its memory for reuse. */
void row_batch_clear(struct row_batch *b);
/* Adds a row to the batch. The argument `like` gives its table and columns, whose names must stay valid until
 * the batch is emptied. */
void row_batch_add(struct row_batch *b, const struct insert *like, const struct insert_value *values,
                   uint64_t line);
/* Returns the line of the input file from which the batch's row ROW came. ROW counts from 0. */
uint64_t row_batch_line(const struct row_batch *b, unsigned row);

/* A range of a batch's rows, from index FIRST up to, but not including, END. */
struct row_range {
    unsigned first, end;
    bool apart; /* If true, each row gets its own INSERT statement. */
};

/* Appends the statements for a range of rows to the request body TO. PARTS, a mask of enum insert_part, says
 * which: a SELECT that compares these rows with the stored ones, an INSERT, or both. Errors: as
 * insert_finish(). */
[[nodiscard]] int row_batch_put(const struct row_batch *b, struct row_range range, unsigned parts,
                                struct buf *to, struct error *e);

#endif
