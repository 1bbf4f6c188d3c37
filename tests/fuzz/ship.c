/* ship: cluster/snapshot/snapshot_messages.h: what a member that needs a snapshot and one that has it say to
 * each other, as written by our own encoders from the input's choices, and as any bytes. */
#include <string.h>

#include "cluster/snapshot/snapshot_messages.h"
#include "tests/fuzz/target.h"

static void copy_name(struct cursor *input, struct chunk_name *to)
{
    struct cursor some = input_bytes(input, sizeof to->sha256);

    if (cursor_left(&some) > 0) {
        memcpy(to->sha256, some.p, cursor_left(&some));
    }
}

static bool same_question(const struct snapshot_question *x, const struct snapshot_question *y)
{
    return rpc_same(x->head, y->head) && x->kind == y->kind && x->index == y->index && x->term == y->term &&
           x->at_least == y->at_least && x->offset == y->offset && x->chunk == y->chunk &&
           memcmp(&x->name, &y->name, sizeof x->name) == 0 && x->has_base == y->has_base &&
           memcmp(x->base, y->base, sizeof x->base) == 0;
}

static void write_and_read_a_question(struct cursor *input)
{
    struct snapshot_question q = {.kind = (enum snapshot_kind)input_range(input, SNAPSHOT_MANIFEST,
                                                                          SNAPSHOT_CHUNK)},
                             again;
    struct buf b;
    struct error e;

    q.head = rpc_get_head(input);
    q.index = cursor_u64(input);
    q.term = cursor_u64(input);
    if (q.kind == SNAPSHOT_MANIFEST) {
        q.at_least = cursor_u64(input);
        q.offset = cursor_u64(input);
    } else {
        q.chunk = cursor_u32(input);
        q.has_base = cursor_u8(input) % 2 == 1;
        for (unsigned i = 0; i < sizeof q.base && q.has_base; i++) {
            q.base[i] = cursor_u8(input);
        }
        copy_name(input, &q.name);
    }
    buf_init(&b, SNAPSHOT_FRAME_MAX);
    snapshot_put_question(&b, &q);
    FUZZ_CHECK(b.failed == Q_OK, "every question fits into a frame");
    FUZZ_CHECK(snapshot_get_question(b.data, b.len, &again, &e) == 0, "what was written is understood");
    FUZZ_CHECK(same_question(&q, &again), "as it was");
    buf_close(&b);
}

static bool same_answer(const struct snapshot_answer *x, const struct snapshot_answer *y)
{
    return rpc_same(x->head, y->head) && x->kind == y->kind && x->error.code == y->error.code &&
           strcmp(x->error.text, y->error.text) == 0 && x->index == y->index && x->term == y->term &&
           x->bytes == y->bytes && x->offset == y->offset && x->len == y->len &&
           (x->len == 0 || memcmp(x->blob, y->blob, x->len) == 0);
}

static void write_and_read_an_answer(struct cursor *input)
{
    struct snapshot_answer a = {.kind = (enum snapshot_kind)input_range(input, SNAPSHOT_MANIFEST,
                                                                        SNAPSHOT_DELTA)},
                           again;
    struct buf b;
    struct error e;

    a.head = rpc_get_head(input);
    a.error.code = (enum error_code)input_range(input, 0, 3 * Q_CODES);
    a.error.code = a.error.code < Q_CODES ? a.error.code : Q_OK;
    if (a.error.code != Q_OK) {
        char *text = input_string(input, ERROR_TEXT_MAX - 1);
        memcpy(a.error.text, text, strlen(text) + 1);
        free(text);
    } else {
        if (a.kind == SNAPSHOT_MANIFEST) {
            a.index = cursor_u64(input);
            a.term = cursor_u64(input);
            a.bytes = cursor_u64(input);
            a.offset = cursor_u64(input);
        }
        struct cursor blob = input_bytes(input, SNAPSHOT_BLOB_MAX);
        a.blob = blob.p;
        a.len = cursor_left(&blob);
    }
    buf_init(&b, SNAPSHOT_FRAME_MAX);
    snapshot_put_answer(&b, &a);
    FUZZ_CHECK(b.failed == Q_OK, "every answer fits into a frame");
    FUZZ_CHECK(snapshot_get_answer(b.data, b.len, &again, &e) == 0, "what was written is understood");
    FUZZ_CHECK(same_answer(&a, &again), "as it was");
    buf_close(&b);
}

static void read_anything(const uint8_t *p, size_t n)
{
    struct snapshot_question q;
    struct snapshot_answer a;
    struct buf b;
    struct error e;

    buf_init(&b, SNAPSHOT_FRAME_MAX);
    if (snapshot_get_question(p, n, &q, &e) == 0) {
        snapshot_put_question(&b, &q);
        FUZZ_CHECK(b.len == n && memcmp(b.data, p, n) == 0, "a question is written in one way");
    }
    buf_clear(&b);
    if (snapshot_get_answer(p, n, &a, &e) == 0) {
        snapshot_put_answer(&b, &a);
        FUZZ_CHECK(b.failed == Q_OK && a.len <= SNAPSHOT_BLOB_MAX, "an answer is within its limits");
        FUZZ_CHECK(strnlen(a.error.text, sizeof a.error.text) < sizeof a.error.text, "its text has an end");
        FUZZ_CHECK(a.error.code != Q_OK || (b.len == n && memcmp(b.data, p, n) == 0),
                   "an answer is written in one way");
    }
    buf_close(&b);
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);

    switch (input_range(&input, 0, 2)) {
    case 0: write_and_read_a_question(&input); break;
    case 1: write_and_read_an_answer(&input); break;
    default: read_anything(input.p, cursor_left(&input));
    }
}

static void seeds(struct seeds *s, struct buf *b)
{
    static const struct snapshot_question questions[] = {
        {.head = {7, 1}, .kind = SNAPSHOT_MANIFEST, .at_least = 100},
        {.head = {7, 2}, .kind = SNAPSHOT_CHUNK, .index = 100, .term = 3, .chunk = 5},
        {.head = {7, 3}, .kind = SNAPSHOT_CHUNK, .index = 100, .term = 3, .has_base = true},
    };
    static const struct snapshot_answer answers[] = {
        {.head.number = 1,
         .kind = SNAPSHOT_MANIFEST,
         .error = {.code = Q_BUSY, .text = "an image is being taken"}},
        {.head.number = 1,
         .kind = SNAPSHOT_MANIFEST,
         .index = 9,
         .bytes = 4,
         .blob = (const uint8_t *)"some",
         .len = 4},
        {.head.number = 2, .kind = SNAPSHOT_CHUNK, .blob = (const uint8_t *)"some", .len = 4},
        {.head.number = 3, .kind = SNAPSHOT_DELTA, .blob = (const uint8_t *)"some", .len = 4},
    };
    static const char *const question_names[] = {"manifest", "chunk", "delta"};
    static const char *const answer_names[] = {"busy", "part", "whole_chunk", "pages"};

    for (unsigned i = 0; i < sizeof questions / sizeof questions[0]; i++) {
        buf_put_u8(b, 2);
        snapshot_put_question(b, &questions[i]);
        seeds_take(s, question_names[i], b);
    }
    for (unsigned i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        buf_put_u8(b, 2);
        snapshot_put_answer(b, &answers[i]);
        seeds_take(s, answer_names[i], b);
    }
    buf_put_u8(b, 2); /* a text longer than there is room for */
    buf_put_zeros(b, 16);
    buf_put_u8(b, SNAPSHOT_CHUNK);
    buf_put_u16(b, Q_NOT_FOUND);
    buf_put_u32(b, 2 * ERROR_TEXT_MAX);
    buf_put_zeros(b, 2 * (size_t)ERROR_TEXT_MAX);
    seeds_take(s, "too_long", b);
    for (uint8_t i = 0; i < 2; i++) {
        buf_put_u8(b, i);
        buf_put_zeros(b, 80);
        seeds_take(s, i == 0 ? "written_question" : "written_answer", b);
    }
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
