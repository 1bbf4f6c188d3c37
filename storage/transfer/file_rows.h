/* file_rows: the rows of a SELECT on an SQLite file that no store has open, one after the other.
 *
 * No process may write to the file meanwhile, and nothing is written beside it. Errors of all functions:
 * Q_INVALID with SQLite's words, Q_NOT_FOUND no such file, Q_NOMEM. */
#ifndef QUORATE_STORAGE_TRANSFER_FILE_ROWS_H
#define QUORATE_STORAGE_TRANSFER_FILE_ROWS_H

#include "storage/command/command.h"

struct file_rows;

int file_rows_open(const char *path, const char *sql, struct file_rows **ret_rows, struct error *e);
void file_rows_free(struct file_rows *r); /* NULL is fine */

/* Goes to the next row. RET_END: there is none; then the next call begins anew. */
int file_rows_next(struct file_rows *r, bool *ret_end, struct error *e);
void file_rows_rewind(struct file_rows *r);
/* Borrowed until the next row. Text is UTF-8 in any file, and has a zero byte behind it. */
struct value file_rows_value(const struct file_rows *r, unsigned column);

#endif
