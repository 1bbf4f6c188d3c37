#include "storage/command/batch.h"
#include "tests/unit/test.h"

static const struct batch example = {
    .term = 3,
    .index = 1ull << 40,
    .time_ms = 1700000000000,
    .seed = {1, 2, 3},
    .durable_index = 9,
    .digest_index = 8,
    .digest = {4, 5, 6},
    .commands = 2,
};

static void put_example(struct buf *b)
{
    buf_clear(b);
    batch_put_header(b, &example);
    buf_put_blob(b, "first", 5);
    buf_put_blob(b, "", 0);
}

static int decode(const struct buf *b, struct batch *batch, struct error *e)
{
    /* In memory of its exact size, so that the sanitizer sees a read past the end. */
    void *copy = malloc(b->len ? b->len : 1);
    if (b->len) {
        memcpy(copy, b->data, b->len);
    }
    int rc = batch_decode(copy, b->len, batch, e);
    free(copy);
    return rc;
}

struct scene {
    struct buf b;
    struct batch batch; /* what was decoded */
    struct error e;
};

#define SCENE_TEST(name) TEST_CASE_OPENED(name, struct scene, s, buf_init(&s->b, SIZE_MAX), buf_close(&s->b))

SCENE_TEST(a_batch_is_read_back_as_it_was_put)
{
    put_example(&s->b);

    assert_int_equal(batch_decode(s->b.data, s->b.len, &s->batch, NULL), 0);

    assert_int_equal(s->b.len, BATCH_HEADER_BYTES + 4 + 5 + 4);
    assert_int_equal(s->batch.term, 3);
    assert_true(s->batch.index == 1ull << 40);
    assert_true(s->batch.time_ms == 1700000000000);
    assert_memory_equal(s->batch.seed, example.seed, BATCH_SEED_BYTES);
    assert_int_equal(s->batch.durable_index, 9);
    assert_int_equal(s->batch.digest_index, 8);
    assert_memory_equal(s->batch.digest, example.digest, DIGEST_BYTES);
    assert_int_equal(s->batch.commands, 2);
    struct cursor first = cursor_blob(&s->batch.command);
    assert_int_equal(cursor_left(&first), 5);
    struct cursor second = cursor_blob(&s->batch.command);
    assert_int_equal(cursor_left(&second), 0);
    assert_int_equal(cursor_left(&s->batch.command), 0);
}

SCENE_TEST(a_batch_that_ends_early_or_late_is_corrupt)
{
    s->batch.term = 4711;
    put_example(&s->b);

    size_t whole = s->b.len;
    for (s->b.len = 0; s->b.len < whole; s->b.len++) {
        assert_int_equal(decode(&s->b, &s->batch, &s->e), Q_CORRUPT);
    }
    buf_put_u8(&s->b, 0);
    assert_int_equal(decode(&s->b, &s->batch, &s->e), Q_CORRUPT);
    assert_int_equal(s->batch.term, 4711);
}

SCENE_TEST(unknown_versions_are_a_mismatch)
{
    for (unsigned byte = 0; byte < 256; byte++) {
        put_example(&s->b);
        s->b.data[0] = (uint8_t)byte;
        assert_int_equal(decode(&s->b, &s->batch, &s->e), byte == BATCH_VERSION ? 0 : Q_MISMATCH);
    }
    put_example(&s->b);
    s->b.data[1] = COMMAND_VERSION_MAX + 1;
    assert_int_equal(decode(&s->b, &s->batch, &s->e), Q_MISMATCH);
}

SCENE_TEST(a_header_has_the_limit_unless_the_budget_is_below_it)
{
    enum { OPTION = 500000, LIMIT = 3000000 };
    static const struct {
        uint8_t command_version, budget;
        size_t bytes;
        struct batch_instructions expected;
    } cases[] = {{COMMAND_VERSION_4, 21, BATCH_HEADER_BYTES, {1 << 21, true}},
                 {COMMAND_VERSION_4, 22, BATCH_HEADER_MAX, {LIMIT, false}},
                 {COMMAND_VERSION_4, 22 + BATCH_SAVES, BATCH_HEADER_MAX, {LIMIT, false}},
                 {COMMAND_VERSION_4, 0, BATCH_HEADER_MAX, {LIMIT, false}},
                 {COMMAND_VERSION_3, 18, BATCH_HEADER_BYTES, {1 << 18, true}},
                 {COMMAND_VERSION_3, 21, BATCH_HEADER_BYTES, {OPTION, false}},
                 {COMMAND_VERSION_3, 0, BATCH_HEADER_BYTES, {OPTION, false}}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        buf_clear(&s->b);
        batch_put_header(&s->b, &(struct batch){.command_version = cases[i].command_version,
                                                .budget = cases[i].budget,
                                                .instructions_max =
                                                    cases[i].command_version == COMMAND_VERSION_4 ? LIMIT : 0,
                                                .commands = 1});
        assert_int_equal(s->b.len, cases[i].bytes);
        buf_put_blob(&s->b, "x", 1);

        assert_int_equal(decode(&s->b, &s->batch, &s->e), 0);
        struct batch_instructions found = batch_instructions(&s->batch, OPTION);
        assert_int_equal(found.max, cases[i].expected.max);
        assert_int_equal(found.is_estimate, cases[i].expected.is_estimate);
        assert_int_equal(s->batch.budget & BATCH_SAVES, cases[i].budget & BATCH_SAVES);
    }
}

SCENE_TEST(a_limit_that_is_zero_or_cut_off_is_refused)
{
    buf_clear(&s->b);
    batch_put_header(
        &s->b, &(struct batch){.command_version = COMMAND_VERSION_4, .instructions_max = 1, .commands = 1});
    buf_put_blob(&s->b, "x", 1);

    s->b.data[BATCH_HEADER_BYTES] = 0;
    assert_int_equal(decode(&s->b, &s->batch, &s->e), Q_CORRUPT);
    s->b.len = BATCH_HEADER_BYTES + 4;
    assert_int_equal(decode(&s->b, &s->batch, &s->e), Q_CORRUPT);
}

SCENE_TEST(the_number_of_commands_has_bounds)
{
    const uint32_t bad[] = {0, 1, 3, BATCH_COMMANDS_MAX + 1, UINT32_MAX};

    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        put_example(&s->b);
        put_le32(s->b.data + 4, bad[i]);
        assert_int_equal(decode(&s->b, &s->batch, &s->e), Q_CORRUPT);
    }
}
