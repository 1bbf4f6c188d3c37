/* A delta carries what is new, and gives the chunk or nothing. */
#include "snapshots/chunks/delta.h"

#include "base/rng.h"
#include "storage/sqlite/page_sum.h"
#include "tests/unit/test.h"

struct scene {
    uint8_t plain[CHUNK_BYTES], base[CHUNK_BYTES], back[CHUNK_BYTES];
    size_t n, base_n, back_n;
    uint32_t chunk; /* its number in the snapshot */
    uint8_t sums[DELTA_SUMS_BYTES];
    struct chunk_name name;
    struct buf delta;
    struct error error;
};

/* Bytes that LZ4 cannot make shorter, so that lengths say what travels. */
static void fill(uint8_t *p, size_t n, uint64_t seed)
{
    struct rng r;
    rng_init(&r, seed);
    rng_fill(&r, p, n);
}

/* What a delta of nothing new is at most: LZ4 makes 64 times the same copy short. */
enum {
    AROUND = DELTA_HEADER_BYTES + CHUNK_HEADER_BYTES + 40,
    COPY = 20 /* and each page that differs adds */
};

static void set_sum(struct scene *s, size_t page)
{
    page_sum_set(s->plain + page * PAGE_BYTES, (uint64_t)s->chunk * CHUNK_PAGES + page + 1);
}

/* One bit, and the sum of its page. */
static void change(struct scene *s, size_t at)
{
    s->plain[at] ^= 1;
    set_sum(s, at / PAGE_BYTES);
}

/* A page that was never written, or one of zeros that was. */
static void make_zero(struct scene *s, size_t page, bool written)
{
    memset(s->plain + page * PAGE_BYTES, 0, PAGE_BYTES);
    if (written) {
        set_sum(s, page);
    }
}

/* A chunk that is its base. */
static void begin(struct scene *s, size_t n, size_t base_n)
{
    memset(s->plain, 0, sizeof s->plain);
    memset(s->base, 0, sizeof s->base);
    s->chunk = 7;
    fill(s->plain, n, 1);
    for (size_t page = 0; page < n / PAGE_BYTES; page++) {
        set_sum(s, page);
    }
    memcpy(s->base, s->plain, base_n < n ? base_n : n);
    s->n = n;
    s->base_n = base_n;
}

#define SCENE_TEST(name)                                                                                     \
    TEST_CASE_OPENED(name, struct scene, s, buf_init(&s->delta, DELTA_ENCODED_MAX), buf_close(&s->delta))

static void encode(struct scene *s)
{
    chunk_name_of(s->plain, s->n, &s->name);
    delta_sums(s->base, s->base_n, &s->name, s->sums);
    buf_clear(&s->delta);
    assert_int_equal(delta_encode(s->plain, s->n, &s->name, s->sums, &s->delta, &s->error), 0);
}

static int apply(struct scene *s)
{
    return delta_apply(s->delta.data, s->delta.len, s->base, s->base_n, s->chunk, &s->name, s->back,
                       &s->back_n, &s->error);
}

static void expect_chunk(struct scene *s)
{
    assert_int_equal(apply(s), 0);
    assert_int_equal(s->back_n, s->n);
    assert_memory_equal(s->back, s->plain, s->n);
}

SCENE_TEST(only_the_blocks_that_differ_travel)
{
    begin(s, CHUNK_BYTES, CHUNK_BYTES);
    encode(s);
    assert_true(s->delta.len < AROUND);
    expect_chunk(s);

    change(s, 0);
    change(s, 17 * PAGE_BYTES + 1000);
    change(s, 17 * PAGE_BYTES + 1023); /* in the same block */
    change(s, 63 * PAGE_BYTES + 4087); /* in a short one */
    encode(s);
    assert_in_range(s->delta.len, 3 * DELTA_BLOCK_BYTES - PAGE_SUM_BYTES,
                    3 * (DELTA_BLOCK_BYTES + COPY) + AROUND);
    expect_chunk(s);
}

/* A page of a small table is zeros for the most part, which stand behind any block. Each round has other
 * sums.
 */
SCENE_TEST(zeros_do_not_make_blocks_look_equal)
{
    unsigned in_vain = 0;

    begin(s, 4 * PAGE_BYTES, 4 * PAGE_BYTES);
    for (unsigned round = 0; round < 1000; round++) {
        memset(s->plain, 0, PAGE_BYTES);
        fill(s->plain + 3000, 500, round);
        memcpy(s->base, s->plain, PAGE_BYTES);
        fill(s->plain + 3100, 300, round + 5000);
        set_sum(s, 0);
        encode(s);
        in_vain += apply(s) != 0;
    }
    assert_in_range(in_vain, 0, 1);
}

/* SQLite moves rows within a page when one of them grows. */
SCENE_TEST(what_moved_within_its_page_does_not_travel)
{
    enum { AT = 2000, ROW = 85 };
    begin(s, CHUNK_BYTES, CHUNK_BYTES);
    uint8_t *page = s->plain + 9 * PAGE_BYTES;
    memmove(page + AT + ROW, page + AT, PAGE_BYTES - PAGE_SUM_BYTES - AT - ROW); /* to the end */
    fill(page + AT, ROW, 77);
    set_sum(s, 9);
    encode(s);
    assert_in_range(s->delta.len, ROW, ROW + 2 * DELTA_BLOCK_BYTES + COPY + AROUND);
    expect_chunk(s);

    page = s->plain + 11 * PAGE_BYTES;
    memmove(page + 500, page + 500 + ROW, AT); /* to the front */
    set_sum(s, 11);
    encode(s);
    assert_in_range(s->delta.len, 2 * ROW, ROW + 5 * DELTA_BLOCK_BYTES + 2 * COPY + AROUND);
    expect_chunk(s);
}

/* Blocks that are alike within a page: zeros, and what repeats. */
SCENE_TEST(pages_that_repeat_themselves_are_made_again)
{
    begin(s, CHUNK_BYTES, CHUNK_BYTES);
    for (size_t i = 0; i < 8 * PAGE_BYTES; i++) {
        size_t page = i / PAGE_BYTES, every = page < 4 ? DELTA_BLOCK_BYTES : 100;
        s->base[i] = (uint8_t)(page % 2 == 0 ? 0 : i % every);
        s->plain[i] = i % PAGE_BYTES < 1000 + page ? 7 : s->base[i - 3];
    }
    for (size_t page = 0; page < 8; page++) {
        set_sum(s, page);
    }
    encode(s);
    assert_in_range(s->delta.len, AROUND, 8 * PAGE_BYTES / 4);
    expect_chunk(s);
}

SCENE_TEST(a_chunk_that_differs_everywhere_fits_the_limit)
{
    begin(s, CHUNK_BYTES, CHUNK_BYTES);
    fill(s->base, CHUNK_BYTES, 5);
    encode(s);
    assert_in_range(s->delta.len, CHUNK_BYTES - CHUNK_PAGES * PAGE_SUM_BYTES - 16, DELTA_ENCODED_MAX);
    expect_chunk(s);
}

SCENE_TEST(base_and_chunk_may_have_different_lengths)
{
    static const size_t lengths[] = {PAGE_BYTES, 2 * PAGE_BYTES, 3 * PAGE_BYTES, CHUNK_BYTES, 0, 1, 255,
                                     4095};
    enum { N = sizeof lengths / sizeof lengths[0], WHOLE = 4 };
    for (unsigned i = 0; i < WHOLE * N; i++) {
        begin(s, lengths[i / N], lengths[i % N]);
        encode(s);
        expect_chunk(s);
    }
}

SCENE_TEST(a_chunk_that_is_not_whole_pages_has_no_delta)
{
    static const size_t lengths[] = {0, 1, PAGE_BYTES - 1, PAGE_BYTES + 1, CHUNK_BYTES + PAGE_BYTES};
    begin(s, CHUNK_BYTES, CHUNK_BYTES);
    for (unsigned i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        assert_int_equal(delta_encode(s->plain, lengths[i], &s->name, s->sums, &s->delta, &s->error),
                         Q_CORRUPT);
    }
}

/* Their sums are zeros although no page of zeros has that sum; and a written page of zeros has one. */
SCENE_TEST(pages_that_were_never_written_have_no_sums)
{
    begin(s, 4 * PAGE_BYTES, 4 * PAGE_BYTES);
    make_zero(s, 0, false);
    make_zero(s, 1, true);
    make_zero(s, 3, false);
    encode(s);
    expect_chunk(s);
    memcpy(s->base, s->plain, s->n); /* and the other way around, with nothing to send but that */
    make_zero(s, 0, true);
    make_zero(s, 1, false);
    encode(s);
    assert_true(s->delta.len < AROUND);
    expect_chunk(s);
}

/* SQLite's lock page is the first one of this chunk. */
SCENE_TEST(the_lock_page_has_no_sum)
{
    begin(s, 3 * PAGE_BYTES, 3 * PAGE_BYTES);
    s->chunk = (PAGE_LOCK - 1) / CHUNK_PAGES;
    make_zero(s, 0, false);
    set_sum(s, 1);
    set_sum(s, 2);
    encode(s);
    expect_chunk(s);
}

/* As the header says it. */
static uint16_t sum_of(const uint8_t *block, size_t n, const struct chunk_name *name)
{
    uint64_t h = 0, base = (get_le64(name->sha256) & ~UINT64_C(7)) | 5;
    for (size_t i = 0; i < n; i++) {
        h = h * base + block[i];
    }
    return (uint16_t)(h * (get_le64(name->sha256 + 8) | 1) >> 48);
}

SCENE_TEST(sums_are_what_is_said_of_them)
{
    begin(s, CHUNK_BYTES, 3 * PAGE_BYTES - 100);
    encode(s);
    memset(s->base + s->base_n, 0, 100);
    for (size_t i = 0; i < 3 * PAGE_BYTES / DELTA_BLOCK_BYTES; i++) {
        size_t n = i % 16 == 15 ? DELTA_BLOCK_BYTES - PAGE_SUM_BYTES : DELTA_BLOCK_BYTES;
        assert_int_equal(get_le16(s->sums + 2 * i), sum_of(s->base + i * DELTA_BLOCK_BYTES, n, &s->name));
    }
    for (size_t i = 3 * PAGE_BYTES / DELTA_BLOCK_BYTES; i < DELTA_BLOCKS; i++) {
        assert_int_equal(get_le16(s->sums + 2 * i), 0);
    }
}

/* The first block of the base gets some bytes that have the sum of what the chunk has there. */
static void put_look_alike(struct scene *s)
{
    chunk_name_of(s->plain, s->n, &s->name);
    uint16_t wanted = sum_of(s->plain, DELTA_BLOCK_BYTES, &s->name);
    uint32_t i = 0;
    do {
        put_le32(s->base, get_le32(s->plain) ^ ++i);
    } while (sum_of(s->base, DELTA_BLOCK_BYTES, &s->name) != wanted);
}

SCENE_TEST(a_base_that_looks_more_equal_than_it_is_is_a_conflict)
{
    begin(s, PAGE_BYTES, PAGE_BYTES);
    put_look_alike(s);
    encode(s);
    assert_int_equal(apply(s), Q_CONFLICT);
    change(s, 3000); /* another chunk: another key, and the block does not look alike */
    encode(s);
    expect_chunk(s);
}

SCENE_TEST(a_base_that_changed_meanwhile_is_a_conflict_and_no_damage)
{
    begin(s, CHUNK_BYTES, CHUNK_BYTES);
    change(s, 3 * PAGE_BYTES);
    encode(s);
    s->base[40 * PAGE_BYTES] ^= 1;
    assert_int_equal(apply(s), Q_CONFLICT);
}

SCENE_TEST(a_flipped_bit_anywhere_is_found_or_harmless)
{
    begin(s, 3 * PAGE_BYTES, 3 * PAGE_BYTES);
    char text[CHUNK_HEX];
    change(s, PAGE_BYTES);
    encode(s);
    chunk_name_text(&s->name, text);
    for (size_t at = 0; at < s->delta.len; at++) {
        s->delta.data[at] ^= (uint8_t)(1u << at % 8);
        int rc = apply(s);
        if (rc == 0) { /* LZ4 has two ways to say the same */
            expect_chunk(s);
        } else {
            assert_true(rc == Q_CONFLICT || (rc == Q_CORRUPT && (at < 8 || at >= 16)));
            assert_non_null(strstr(s->error.text, text));
        }
        s->delta.data[at] ^= (uint8_t)(1u << at % 8);
    }
    expect_chunk(s);
}

/* The delta of a page, with copies and new bytes of ours, N bytes altogether. */
static int apply_with(struct scene *s, const uint8_t *parts, size_t n)
{
    uint8_t body[CHUNK_BYTES] = {0};
    memcpy(body + 8, parts, n);
    s->delta.len = DELTA_HEADER_BYTES;
    assert_int_equal(chunk_encode(body, 8 + n, &s->delta, &s->error), 0);
    return apply(s);
}

SCENE_TEST(a_delta_that_says_something_else_than_it_has_is_refused)
{
    enum { ALL = PAGE_BYTES - PAGE_SUM_BYTES };
    begin(s, PAGE_BYTES, PAGE_BYTES);
    uint8_t p[2 * PAGE_BYTES] = {1, 0, 0, 0x0f};
    encode(s);
    assert_int_equal(apply_with(s, p, 4), 0);
    assert_int_equal(apply_with(s, p, 3), Q_CORRUPT);
    assert_int_equal(apply_with(s, p, 0), Q_CORRUPT);
    assert_int_equal(apply_with(s, p, 5), Q_CORRUPT); /* a new byte too many */
    p[1] = 1;                                         /* one before it, that does not fit */
    assert_int_equal(apply_with(s, p, 5), Q_CORRUPT);
    p[1] = 0;
    p[3] = 0x1f; /* copies a block that there is not */
    assert_int_equal(apply_with(s, p, 4), Q_CORRUPT);
    p[3] = 0xf0; /* the last block, which is short; the rest is new */
    assert_int_equal(apply_with(s, p, 4 + ALL - 248), Q_CONFLICT);
    assert_int_equal(apply_with(s, p, 4 + ALL - 249), Q_CORRUPT);
    assert_int_equal(apply_with(s, p, 4 + ALL - 247), Q_CORRUPT);
    memcpy(p, (uint8_t[]){2, 0, 0, 0x0f, 0, 0, 0x00}, 7); /* a copy behind the end */
    assert_int_equal(apply_with(s, p, 7), Q_CORRUPT);
    p[0] = 0; /* all of it is new */
    memcpy(p + 1, s->plain, ALL);
    assert_int_equal(apply_with(s, p, 1 + ALL), 0);
    p[0] = 255;
    assert_int_equal(apply_with(s, p, 1 + ALL), Q_CORRUPT);
}

SCENE_TEST(a_delta_that_was_cut_is_refused)
{
    begin(s, 3 * PAGE_BYTES, 3 * PAGE_BYTES);
    static const uint32_t lengths[] = {0, 1, 3 * PAGE_BYTES - 1, CHUNK_BYTES + PAGE_BYTES};
    change(s, PAGE_BYTES);
    encode(s);
    for (unsigned i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        put_le32(s->delta.data + 4, lengths[i]);
        assert_int_equal(apply(s), Q_CORRUPT);
    }
    put_le32(s->delta.data + 4, 3 * PAGE_BYTES);
    expect_chunk(s);
    for (size_t n = 0; n < s->delta.len; n++) { /* exactly as long as said, so that a read behind it shows */
        uint8_t *cut = malloc(n + 1);
        memcpy(cut, s->delta.data, n);
        assert_int_equal(
            delta_apply(cut, n, s->base, s->base_n, s->chunk, &s->name, s->back, &s->back_n, &s->error),
            Q_CORRUPT);
        free(cut);
    }
}

SCENE_TEST(a_delta_of_another_chunk_is_no_use)
{
    begin(s, CHUNK_BYTES, CHUNK_BYTES);
    change(s, 3);
    encode(s);
    s->name.sha256[31] ^= 1; /* not in the key */
    assert_int_equal(apply(s), Q_CONFLICT);
}
