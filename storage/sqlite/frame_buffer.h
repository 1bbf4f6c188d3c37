/* frame_buffer: collects the frames that SQLite writes to a WAL, so that a transaction reaches the file in
 * one write instead of two for each page.
 *
 * SQLite reads a frame of its own transaction, or publishes the transaction, only after it has written the
 * last frame. The owner writes what is held as soon as frame_buffer_due() says so, and before it does
 * anything else with the file: a header or page that SQLite writes once more, at a lower offset, is not. */
#ifndef QUORATE_STORAGE_SQLITE_FRAME_BUFFER_H
#define QUORATE_STORAGE_SQLITE_FRAME_BUFFER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { FRAME_BUFFER_FRAMES = 31 /* SQLite's own VFS writes at most 128 KiB - 1 at once */ };

/* All zeros: empty. Fields are private but for what is held: USED bytes, for offset AT of the file. */
struct frame_buffer {
    uint8_t *bytes;
    size_t used;
    uint64_t at;
    uint64_t end;  /* of the last write to the file */
    bool in_frame; /* the page of the last header is missing */
    bool commits;  /* the last header ends a transaction */
};

/* SQLite writes N bytes at OFFSET. False: they are not held, and the owner writes what is, then these. */
bool frame_buffer_add(struct frame_buffer *b, const void *p, size_t n, uint64_t offset);
/* What is held is to be written now: it ends a transaction, or there is no room for more. */
bool frame_buffer_due(const struct frame_buffer *b);
void frame_buffer_free(struct frame_buffer *b);

#endif
