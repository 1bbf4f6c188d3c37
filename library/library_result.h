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
    struct quorate_value *values; /* rows * columns; bytes point into raw */
    uint64_t key_version;
    struct quorate_value key_value; /* into raw, too */
};

/* An empty one. Errors: Q_NOMEM. */
int library_result_new(struct quorate_result **ret_result, struct error *e);
/* Frees what R holds, and not R. */
void library_result_close(struct quorate_result *r);
/* Gives R to RET_RESULT, which may be NULL, if RV is 0; else frees it, and gives NULL. Returns RV. */
int library_result_give(struct quorate_result *r, int rv, struct quorate_result **ret_result);
/* The result of a step that is done. OUTCOME points into RAW, whose bytes are taken, also after an error.
 * Errors: Q_NOMEM, Q_CORRUPT. */
int library_result_of(struct call_result *raw, const struct outcome *outcome,
                      struct quorate_result **ret_result, struct error *e);

/* Fills R from the items of SQL at C, in its raw bytes. Of several statements the last one that answered
 * counts. Errors: Q_SQL or Q_TIMEOUT, a statement has failed; Q_NOMEM, Q_CORRUPT. */
int library_result_parse(struct quorate_result *r, struct cursor c, struct error *e);
/* A table for as many as ROWS rows, which the caller fills. The texts of NAMES are kept. Errors: Q_NOMEM. */
int library_result_make_table(struct quorate_result *r, const char *const *names, size_t columns, size_t rows,
                              struct error *e);
/* Terminates the values of R, after C has read its raw bytes. Errors: Q_CORRUPT. */
int library_result_finish(struct quorate_result *r, const struct cursor *c, struct error *e);

struct quorate_value library_result_integer(int64_t n);
struct quorate_value library_result_text(const char *text); /* kept */
struct quorate_value library_result_blob(struct cursor bytes);

#endif
