#include "storage/sqlite/frame_buffer.h"

#include <stdlib.h>
#include <string.h>

#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/wal_sums.h"

enum {
    FRAME_BYTES = WAL_FRAME_HEADER_BYTES + PAGE_BYTES,
    PAGES_AFTER = 4, /* header offset of the database size after a commit; 0 in other frames */
};

bool frame_buffer_add(struct frame_buffer *b, const void *p, size_t n, uint64_t offset)
{
    static const uint8_t not_a_commit[4];
    bool header = !b->in_frame && n == WAL_FRAME_HEADER_BYTES && offset == b->end;
    bool page = b->in_frame && n == PAGE_BYTES && offset == b->end;

    b->end = offset + n;
    b->in_frame = false;
    if (header && b->bytes == NULL) {
        b->bytes = malloc((size_t)FRAME_BUFFER_FRAMES * FRAME_BYTES);
    }
    if ((!header && !page) || b->bytes == NULL) {
        return false;
    }
    b->at = b->used == 0 ? offset : b->at;
    if (header) {
        b->commits = memcmp((const uint8_t *)p + PAGES_AFTER, not_a_commit, sizeof not_a_commit) != 0;
        b->in_frame = true;
    }
    memcpy(b->bytes + b->used, p, n);
    b->used += n;
    return true;
}

bool frame_buffer_due(const struct frame_buffer *b)
{
    return b->used > 0 && !b->in_frame &&
           (b->commits || b->used == (size_t)FRAME_BUFFER_FRAMES * FRAME_BYTES);
}

void frame_buffer_free(struct frame_buffer *b)
{
    free(b->bytes);
    *b = (struct frame_buffer){.used = 0};
}
