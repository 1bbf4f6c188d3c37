/* rows: the columns of a statement, and the rows of its last run, one at a time. Rows that are in a file
 * (result_spill.h) are read into memory piece by piece.
 *
 * Threads: one at a time. */
#ifndef QUORATE_LIBRARY_ROWS_H
#define QUORATE_LIBRARY_ROWS_H

#include "node/host/caller_files.h"
#include "storage/command/result.h"
#include "storage/command/result_spill.h"
#include "storage/sqlite/sqlite_text.h"

struct rows_column {
    char *name, *declared; /* DECLARED is the column's declared type, or "" if it has none. */
    struct value value;    /* the column's value in the current row; a text or blob is followed by a NUL */
    /* A numeric value is formatted in this buffer when the program reads it as text. */
    char digits[SQLITE_TEXT_NUMBER_MAX];
};

struct rows {
    uint32_t columns;
    struct rows_column *column;
    bool has_row;
    /* The fields below are private to this module. */
    /* The names and declared types of the columns, still encoded as in the node's answer. */
    struct buf header;
    struct buf items, piece, row;
    uint64_t hash; /* of the columns, and of the rows that were read */
    /* This cursor covers the encoded rows that are not read yet. It is empty after the last row. */
    struct cursor left;
    /* A reference to the temporary file with the rows that are not held in memory, or NULL. */
    struct caller_file *file;
    struct result_spill spill;
    /* During rows_next(), this points to the caller's error, which gets any failure to read rows from the
     * temporary file. */
    struct error *failed;
};

void rows_init(struct rows *r);
void rows_close(struct rows *r);

/* Copies the column descriptions from ITEM, a result of the kind RESULT_ROWS. If the columns are the same as
 * before, pointers to their names stay valid. Errors: Q_NOMEM. */
[[nodiscard]] int rows_set_columns(struct rows *r, const struct result_sql *item, struct error *e);
/* Copies the columns and rows of the last result set (RESULT_ROWS) in the encoded answer ITEMS. FILE has the
 * rows that were spilled to disk, and may be NULL. Errors: Q_NOMEM, Q_CORRUPT. */
[[nodiscard]] int rows_open(struct rows *r, struct cursor items, struct caller_file *file, struct error *e);
/* Takes the BYTES of further rows with their end, and the reference to their FILE, which may be NULL. Call it
 * after the last row, or before the first if those have no file. Errors: Q_NOMEM. */
[[nodiscard]] int rows_append(struct rows *r, struct buf *bytes, struct caller_file *file, struct error *e);
/* Goes to the next row; HAS_ROW is false after the last row and after an error. Errors: those of
 * caller_file_read(); Q_NOMEM, Q_CORRUPT. */
[[nodiscard]] int rows_next(struct rows *r, struct error *e);
/* Frees the buffered rows of R, but keeps the names and types of its columns. */
void rows_drop(struct rows *r);
/* Returns a hash of the columns and all rows since rows_open(), whether they were read or not. Returns false
 * if unread rows are in a file that cannot be read, or if READS_FILE is false. It may be true only before the
 * first rows_next(). */
bool rows_hash(struct rows *r, bool reads_file, uint64_t *ret_hash);

#endif
