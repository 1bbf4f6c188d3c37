/* Which writes to a WAL are held, and until when. */
#include "storage/sqlite/frame_buffer.h"

#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/wal_sums.h"
#include "tests/unit/test.h"

enum { FRAME_BYTES = WAL_FRAME_HEADER_BYTES + PAGE_BYTES };

static const uint8_t page[PAGE_BYTES];

/* Writes a frame at OFFSET; returns whether both parts are held. */
static bool add_frame(struct frame_buffer *b, uint64_t offset, bool commits)
{
    uint8_t header[WAL_FRAME_HEADER_BYTES] = {0};

    header[7] = commits;
    bool held = frame_buffer_add(b, header, sizeof header, offset);
    assert_false(held && frame_buffer_due(b)); /* its page is missing */
    return frame_buffer_add(b, page, sizeof page, offset + sizeof header) && held;
}

/* The WAL so far ends at END. */
static void write_directly(struct frame_buffer *b, uint64_t end)
{
    assert_false(frame_buffer_add(b, page, 1, end - 1));
}

#define BUFFER_TEST(name)                                                                                    \
    TEST_CASE_OPENED(name, struct frame_buffer, b, write_directly(b, 32), frame_buffer_free(b))

BUFFER_TEST(frames_are_held_until_their_transaction_ends)
{
    assert_true(add_frame(b, 32, false));
    assert_false(frame_buffer_due(b));
    assert_true(add_frame(b, 32 + FRAME_BYTES, true));

    assert_true(frame_buffer_due(b));
    assert_int_equal(b->at, 32);
    assert_int_equal(b->used, 2 * FRAME_BYTES);
}

BUFFER_TEST(no_more_frames_are_held_than_sqlite_writes_at_once)
{
    uint64_t at = 32;

    for (unsigned i = 1; i < FRAME_BUFFER_FRAMES; i++, at += FRAME_BYTES) {
        assert_true(add_frame(b, at, false));
        assert_false(frame_buffer_due(b));
    }
    assert_true(add_frame(b, at, false));

    assert_true(frame_buffer_due(b));
    assert_true(b->used < 128 * 1024);
}

BUFFER_TEST(what_is_written_once_more_is_not_held)
{
    uint8_t header[WAL_FRAME_HEADER_BYTES] = {0};
    assert_true(add_frame(b, 32, false));
    assert_true(add_frame(b, 32 + FRAME_BYTES, false));

    assert_false(frame_buffer_add(b, header, sizeof header, 32));
    assert_false(frame_buffer_add(b, page, sizeof page, 32 + sizeof header));

    assert_int_equal(b->used, (size_t)2 * FRAME_BYTES); /* for the owner to write first */
}

BUFFER_TEST(a_page_whose_header_was_written_before_keeps_its_place)
{
    uint8_t header[WAL_FRAME_HEADER_BYTES] = {[7] = 1};
    assert_true(frame_buffer_add(b, header, sizeof header, 32));
    b->used = 0; /* the owner has written it, as something else was done with the file */

    assert_true(frame_buffer_add(b, page, sizeof page, 32 + sizeof header));

    assert_true(frame_buffer_due(b));
    assert_int_equal(b->at, 32 + sizeof header);
    assert_int_equal(b->used, sizeof page);
}
