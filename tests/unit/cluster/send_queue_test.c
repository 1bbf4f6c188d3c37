#include "cluster/transport/frame.h"
#include "cluster/transport/send_queue.h"
#include "tests/unit/test.h"

TEST_CASE(small_frames_share_a_piece_in_the_order_they_came)
{
    struct send_queue o;
    size_t n;
    send_queue_init(&o, 1000000);

    for (uint8_t i = 0; i < 100; i++) {
        assert_true(send_queue_put(&o, i, &i, 1));
    }
    assert_int_equal(o.bytes, 100 * (FRAME_HEADER_BYTES + 1));
    uint8_t *piece = send_queue_take(&o, &n);

    assert_int_equal(n, 100 * (FRAME_HEADER_BYTES + 1));
    for (uint8_t i = 0; i < 100; i++) {
        uint8_t wanted[FRAME_HEADER_BYTES + 1];
        frame_write(wanted, i, 0, &i, 1);
        assert_memory_equal(piece + i * sizeof wanted, wanted, sizeof wanted);
    }
    assert_int_equal(o.bytes, 0);
    assert_null(send_queue_take(&o, &n));
    free(piece);
}

TEST_CASE(no_piece_but_a_single_frame_passes_the_piece_limit)
{
    static uint8_t body[3 * SEND_QUEUE_PIECE_BYTES];
    static const size_t sizes[] = {10,          SEND_QUEUE_PIECE_BYTES,     10, 10,
                                   sizeof body, SEND_QUEUE_PIECE_BYTES / 2, 10};
    static const size_t wanted[] = {10, SEND_QUEUE_PIECE_BYTES, 20 + FRAME_HEADER_BYTES, sizeof body,
                                    SEND_QUEUE_PIECE_BYTES / 2 + 10 + FRAME_HEADER_BYTES};
    struct send_queue o;
    size_t n;
    send_queue_init(&o, 10000000);

    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        assert_true(send_queue_put(&o, 1, body, sizes[i]));
    }

    for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++) {
        uint8_t *piece = send_queue_take(&o, &n);
        assert_int_equal(n, wanted[i] + FRAME_HEADER_BYTES);
        free(piece);
    }
    assert_null(send_queue_take(&o, &n));
}

TEST_CASE(what_passes_the_maximum_is_not_taken_and_changes_nothing)
{
    uint8_t body[100] = {0};
    struct send_queue o;
    send_queue_init(&o, 2 * (FRAME_HEADER_BYTES + 100) - 1);

    assert_true(send_queue_put(&o, 1, body, 100));
    assert_false(send_queue_put(&o, 1, body, 100));
    assert_true(send_queue_put(&o, 1, body, 99));
    assert_false(send_queue_put(&o, 1, NULL, 0));
    assert_int_equal(o.bytes, o.max);

    send_queue_clear(&o);
    assert_int_equal(o.bytes, 0);
    assert_true(send_queue_put(&o, 1, NULL, 0));
    send_queue_clear(&o);
}
