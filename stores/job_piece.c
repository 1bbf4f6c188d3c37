#include "stores/job_piece.h"

#include <stdlib.h>
#include <string.h>

#include "base/json.h"
#include "stores/job_batch.h"

enum { FITS_TO_GROW = 3 }; /* so at most a quarter of the calls are refused if all rows are large */

uint64_t job_piece_rows(const struct job_piece *piece)
{
    return piece->rows > 0 ? piece->rows : JOB_BATCH;
}

void job_piece_halve(struct job_piece *piece, uint64_t rows)
{
    *piece = (struct job_piece){.rows = rows / 2};
}

void job_piece_fitted(struct job_piece *piece)
{
    if (++piece->fits == FITS_TO_GROW) {
        *piece = (struct job_piece){.rows = 2 * piece->rows < JOB_BATCH ? 2 * piece->rows : 0};
    }
}

struct job_size_parameter job_size_parameter_of(const struct stores_procedure *job)
{
    const struct stores_text list = job->parameters;
    const char *equals = list.n > 0 ? memchr(list.p, '=', list.n) : NULL;

    if (equals == NULL) {
        return (struct job_size_parameter){.whole = 0};
    }
    return (struct job_size_parameter){.name = {list.p, (size_t)(equals - list.p)},
                                       .whole = strtoull(equals + 1, NULL, 10)};
}

/* FOUND is [[ROWID,...],...] by ascending rowid, without white space. */
struct job_keys job_keys_take(struct cursor found, uint64_t rows, struct buf *out)
{
    struct job_keys taken = {.rows = 0};
    uint8_t before = cursor_u8(&found);

    buf_put_u8(out, '[');
    while (taken.rows < rows && (before == '[' || before == ',') && cursor_left(&found) > 0 &&
           *found.p == '[') {
        if (taken.rows++ > 0) {
            buf_put_u8(out, ',');
        }
        size_t n = js_copy(out, found.p, cursor_left(&found));
        taken.last_rowid = n > 0 ? strtoll((const char *)found.p + 1, NULL, 10) : 0;
        found.p += n;
        before = n > 0 ? cursor_u8(&found) : 0;
    }
    buf_put_u8(out, ']');
    taken.leaves_some = before == ',';
    return taken;
}
