/* row_batch: the rows of one request, with their lines. The rows may differ in their columns: those that
 * follow each other with the same columns become one INSERT (insert.h). Where that would make many
 * statements, all rows of a unique key that have the same columns do, out of their order. */
#ifndef QUORATE_CLI_IMPORT_ROW_BATCH_H
#define QUORATE_CLI_IMPORT_ROW_BATCH_H

#include "cli/records/insert.h"

/* A zeroed struct has no rows. */
struct row_batch {
    unsigned count;     /* of rows */
    unsigned values;    /* of all rows */
    size_t input_bytes; /* that they stand for */
    struct buf rows;
    size_t names_at; /* in ROWS, of the last row */
    unsigned runs;   /* of rows with the same columns */
};

void row_batch_close(struct row_batch *b);
/* Drops the rows, and keeps the memory. */
void row_batch_clear(struct row_batch *b);
/* Adds a row with the table and the columns of LIKE, whose names are borrowed until the rows are dropped. */
void row_batch_add(struct row_batch *b, const struct insert *like, const struct insert_value *values,
                   uint64_t line);
/* Of the row with this number, from 0. */
uint64_t row_batch_line(const struct row_batch *b, unsigned row);

/* The rows from FIRST to before END. */
struct row_range {
    unsigned first, end;
    bool apart; /* each row has statements of its own */
};

/* Appends the statements with PARTS (enum insert_part) for RANGE to the body TO. Errors: as insert_finish().
 */
int row_batch_put(const struct row_batch *b, struct row_range range, unsigned parts, struct buf *to,
                  struct error *e);

#endif
