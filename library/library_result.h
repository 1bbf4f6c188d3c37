/* library_result: defines struct quorate_result, and builds it from the bytes of an answer. */
#ifndef QUORATE_LIBRARY_LIBRARY_RESULT_H
#define QUORATE_LIBRARY_LIBRARY_RESULT_H

#include "library/submission.h"
#include "node/quorate.h"
#include "storage/command/outcome.h"

struct quorate_result {
    struct call_result raw;
    int64_t last_insert_id;
    uint64_t rows_affected;
    size_t columns, rows;
    const char **names;
    /* All values of the result, row by row. Texts and blobs point into the encoded answer in the field
     * RAW. */
    struct quorate_value *values;
    uint64_t key_version;
    /* The value that a key-value call has read. Its bytes point into the encoded answer in the field RAW. */
    struct quorate_value key_value;
};

/* Allocates an empty result. Errors: Q_NOMEM. */
[[nodiscard]] int library_result_new(struct quorate_result **ret_result, struct error *e);
/* Frees the contents of R, but not R itself. */
void library_result_close(struct quorate_result *r);
/* Stores R in RET_RESULT if RV is 0; otherwise frees R and stores NULL. If RET_RESULT is NULL, R is always
 * freed. Returns RV. */
int library_result_give(struct quorate_result *r, int rv, struct quorate_result **ret_result);
/* Builds the result of a statement that has succeeded. OUTCOME points into the answer RAW. Takes ownership of
 * RAW's bytes, even after an error. Errors: Q_NOMEM, Q_CORRUPT. */
[[nodiscard]] int library_result_of(struct call_result *raw, const struct outcome *outcome,
                                    struct quorate_result **ret_result, struct error *e);

/* Fills R from the SQL result items at C, which points into R's raw bytes. With several statements, R gets
 * the rows of the last query, and last_insert_id and rows_affected of the last write. Errors: Q_SQL or
 * Q_TIMEOUT if a statement has failed; Q_NOMEM, Q_CORRUPT. */
[[nodiscard]] int library_result_parse(struct quorate_result *r, struct cursor c, struct error *e);
/* Allocates room in the result R for up to ROWS rows, which the caller fills. R points to the column names in
 * NAMES, and does not copy the strings. Errors: Q_NOMEM. */
[[nodiscard]] int library_result_make_table(struct quorate_result *r, const char *const *names,
                                            size_t columns, size_t rows, struct error *e);
/* Writes a NUL after each text and blob of the result R. Call it after the cursor C has read R's raw bytes.
 * Errors: Q_CORRUPT. */
[[nodiscard]] int library_result_finish(struct quorate_result *r, const struct cursor *c, struct error *e);

struct quorate_value library_result_integer(int64_t n);
/* Returns a value that points to TEXT, which is not copied. */
struct quorate_value library_result_text(const char *text);
struct quorate_value library_result_blob(struct cursor bytes);

#endif
