#include "storage/sqlite/wal_sums.h"

#include <stdlib.h>

#include "base/buf.h"
#include "storage/sqlite/page_hash.h"
#include "storage/sqlite/page_sum.h"

enum { FRAME_BYTES = WAL_FRAME_HEADER_BYTES + PAGE_BYTES };

void wal_sums_init(struct wal_sums *w)
{
    *w = (struct wal_sums){.sum = NULL};
    pthread_mutex_init(&w->lock, NULL);
}

void wal_sums_close(struct wal_sums *w)
{
    pthread_mutex_destroy(&w->lock);
    free(w->sum);
    w->sum = NULL;
}

/* The frames whose pages a range of bytes touches: FIRST to END - 1. */
struct span {
    uint64_t first, end;
};

static uint64_t page_at(uint64_t frame)
{
    return WAL_HEADER_BYTES + frame * FRAME_BYTES + WAL_FRAME_HEADER_BYTES;
}

static struct span touched_frames(uint64_t offset, size_t n)
{
    uint64_t to = offset + n;
    struct span s = {0, 0};

    if (n > 0 && to > page_at(0)) {
        s.first = offset < WAL_HEADER_BYTES ? 0 : (offset - WAL_HEADER_BYTES) / FRAME_BYTES;
        s.end = (to - page_at(0) - 1) / FRAME_BYTES + 1;
    }
    return s;
}

static bool covers(uint64_t offset, size_t n, uint64_t frame)
{
    return offset <= page_at(frame) && page_at(frame) + PAGE_BYTES <= offset + n;
}

static uint64_t sum_of(uint64_t offset, const uint8_t *p, uint64_t frame)
{
    uint64_t sum = page_hash(p + (page_at(frame) - offset), PAGE_BYTES, 0);
    return sum != 0 ? sum : 1;
}

static bool reserve(struct wal_sums *w, uint64_t frames)
{
    while (w->n < frames && array_grow(&w->sum, w->n, &w->cap, sizeof *w->sum)) {
        w->sum[w->n++] = 0;
    }
    return w->n >= frames;
}

/* Sets the sum of one frame; SQLite writes the page of a frame with one call. Returns false if there is no
 * memory. */
static bool set_sum(struct wal_sums *w, uint64_t frame, uint64_t sum)
{
    pthread_mutex_lock(&w->lock);
    bool room = reserve(w, frame + 1);
    if (room) {
        w->sum[frame] = sum;
    }
    pthread_mutex_unlock(&w->lock);
    return room;
}

bool wal_sums_written(struct wal_sums *w, uint64_t offset, const uint8_t *p, size_t n)
{
    struct span s = touched_frames(offset, n);
    bool room = true;

    for (uint64_t i = s.first; i < s.end && room; i++) {
        room = set_sum(w, i, covers(offset, n, i) ? sum_of(offset, p, i) : 0);
    }
    return room;
}

void wal_sums_forget(struct wal_sums *w, uint64_t offset, size_t n)
{
    struct span s = touched_frames(offset, n);

    pthread_mutex_lock(&w->lock);
    for (uint64_t i = s.first; i < s.end && i < w->n; i++) {
        w->sum[i] = 0;
    }
    pthread_mutex_unlock(&w->lock);
}

void wal_sums_cut(struct wal_sums *w, uint64_t size)
{
    pthread_mutex_lock(&w->lock);
    while (w->n > 0 && page_at(w->n - 1) + PAGE_BYTES > size) {
        w->n--;
    }
    pthread_mutex_unlock(&w->lock);
}

bool wal_sums_read(struct wal_sums *w, uint64_t offset, const uint8_t *p, size_t n, uint64_t *ret_frame)
{
    struct span s = touched_frames(offset, n);

    for (uint64_t i = s.first; i < s.end; i++) {
        bool whole_frame = offset <= page_at(i) - WAL_FRAME_HEADER_BYTES;

        pthread_mutex_lock(&w->lock);
        uint64_t want = i < w->n ? w->sum[i] : 0;
        pthread_mutex_unlock(&w->lock);
        if (!covers(offset, n, i) || (want == 0 && !whole_frame)) {
            continue;
        }
        uint64_t sum = sum_of(offset, p, i);
        if (want != 0 && sum != want) {
            *ret_frame = i + 1;
            return false;
        }
        if (want == 0) {
            set_sum(w, i, sum); /* without memory the sum stays unknown */
        }
    }
    return true;
}
