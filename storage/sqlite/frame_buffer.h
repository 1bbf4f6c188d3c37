/* frame_buffer: collects the frames that SQLite writes to a WAL, so that a transaction reaches the file in
 * one write instead of two for each page.
 *
 * SQLite reads a frame of its own transaction, or publishes the transaction, only after it has written the
 * last frame. The owner writes the buffered bytes as soon as frame_buffer_due() returns true, and before it
 * does anything else with the file. A header or page that SQLite rewrites at a lower offset is not
 * buffered. */
#ifndef QUORATE_STORAGE_SQLITE_FRAME_BUFFER_H
#define QUORATE_STORAGE_SQLITE_FRAME_BUFFER_H

#include <stddef.h>
#include <stdint.h>

enum { FRAME_BUFFER_FRAMES = 31 /* SQLite's own VFS writes at most 128 KiB - 1 at once */ };

/* A zeroed struct is empty. The owner may use BYTES, USED, AT and END: USED bytes are buffered for offset AT
 * of the file. The other fields are private. */
struct frame_buffer {
    uint8_t *bytes;
    size_t used;
    uint64_t at;
    uint64_t end;  /* of the last write to the file */
    bool in_frame; /* the page of the last header is missing */
    bool commits;  /* the last header ends a transaction */
};

/* Offers the N bytes that SQLite writes at OFFSET. Returns false if they are not buffered: the owner then
 * writes the buffer, and then these bytes. */
bool frame_buffer_add(struct frame_buffer *b, const void *p, size_t n, uint64_t offset);
/* True if the buffer must be written now: it ends a transaction, or is full. */
bool frame_buffer_due(const struct frame_buffer *b);
void frame_buffer_free(struct frame_buffer *b);

#endif
