/* value_rows: collects rows for the VALUES clause of any statement, with the values bound as parameters. */
#ifndef QUORATE_CLI_IMPORT_WRITING_VALUE_ROWS_H
#define QUORATE_CLI_IMPORT_WRITING_VALUE_ROWS_H

#include "cli/import/records/insert.h"

enum { VALUE_ROWS_MAX = 500 };

/* The rows collected for one VALUES clause. A zeroed struct has no rows. */
struct value_rows {
    unsigned count; /* the number of rows collected so far; callers must not change it */
    size_t bytes;   /* the total size of the texts and blobs in the rows; callers must not change it */
    /* The remaining fields are private to this module. */
    unsigned columns;
    struct buf values; /* as in struct insert */
};

/* Discards the rows collected in R, and frees their memory. */
void value_rows_close(struct value_rows *r);
/* Begins a row; the put functions add its values. All rows must have the same number of values. */
void value_rows_begin(struct value_rows *r);
void value_rows_put(struct value_rows *r, const struct insert_value *value);
void value_rows_put_integer(struct value_rows *r, int64_t integer);
void value_rows_put_text(struct value_rows *r, const char *p, size_t n);
/* True if R has reached the size limit for one statement, so that its rows should be sent now. */
bool value_rows_is_full(const struct value_rows *r);
/* Appends the statement "BEFORE VALUES (...), (...) BEHIND" to the request BODY, and drops the rows. Errors:
 * Q_INVALID if the SQL is not UTF-8, Q_TOO_BIG. */
[[nodiscard]] int value_rows_finish(struct value_rows *r, const struct buf *before, const struct buf *behind,
                                    struct buf *body, struct error *e);

#endif
