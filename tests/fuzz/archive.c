/* archive: objects of the archive of any bytes, with their own sum put right or not, and their names: an
 * object that is taken has the entries of its header, and is the same after it was written again. */
#include <string.h>

#include "backup/format/archive_object.h"
#include "tests/fuzz/target.h"

static void check_entries(const struct archive_object *o)
{
    struct archive_cursor entries = archive_object_entries(o);
    struct archive_entry entry;
    uint64_t index = o->first;

    while (archive_cursor_next(&entries, &entry)) {
        FUZZ_CHECK(entry.index == index && entry.time_ms <= o->time_ms, "its entries are consecutive");
        index++;
    }
    FUZZ_CHECK(o->first > 0 && index == o->last + 1, "they are those of its header");
}

static void check(const uint8_t *p, size_t n)
{
    struct archive_object o = {.first = 0}, again = {.first = 0};
    struct buf bytes;
    struct error e;

    buf_init(&bytes, ARCHIVE_FILE_MAX);
    if (archive_object_decode(p, n, &o, &e) != 0) {
        FUZZ_CHECK(e.code == Q_CORRUPT || e.code == Q_MISMATCH, "a refusal has a promised code");
    } else {
        check_entries(&o);
        FUZZ_CHECK(archive_object_encode(&o, &bytes, &e) == 0 &&
                       archive_object_decode(bytes.data, bytes.len, &again, &e) == 0 &&
                       again.first == o.first && again.records.len == o.records.len &&
                       memcmp(again.records.data, o.records.data, o.records.len) == 0,
                   "it is read as it was written");
    }
    buf_close(&bytes);
    archive_object_close(&o);
    archive_object_close(&again);
}

static void check_with_sum(const uint8_t *p, size_t n)
{
    uint8_t *bytes = malloc(n + ARCHIVE_SUM_BYTES);

    FUZZ_CHECK(bytes != NULL, "there is memory");
    memcpy(bytes, p, n);
    archive_sum(p, n, bytes + n);
    check(bytes, n + ARCHIVE_SUM_BYTES);
    free(bytes);
}

static void check_name(const uint8_t *p, size_t n)
{
    char text[2 * ARCHIVE_NAME_MAX] = "", again[ARCHIVE_NAME_MAX];
    struct archive_name name;

    memcpy(text, p, n < sizeof text ? n : sizeof text - 1);
    if (archive_name_parse(text, &name)) {
        archive_name_text(&name, again);
        FUZZ_CHECK(strcmp(text, again) == 0 && name.first > 0 && name.first <= name.last,
                   "a name has one spelling, and a range");
    }
}

static void run(const uint8_t *p, size_t n)
{
    check(p, n);
    check_with_sum(p, n);
    check_name(p, n);
}

static void seeds(struct seeds *s, struct buf *b)
{
    static const char name[] = "0000000000000008-000000000000000a-1700000000000-2";
    static const uint8_t payload[] = "some payload, some payload, some payload";
    struct archive_object o = {.first = 0};
    struct error e;

    archive_object_begin(&o, 7, 1);
    for (uint8_t type = 1; type <= 3; type++) {
        const struct archive_entry entry = {
            .index = o.last + 1, .term = 2, .type = type, .data = payload, .len = sizeof payload};
        (void)archive_object_add(&o, &entry, &e);
    }
    (void)archive_object_encode(&o, b, &e);
    seeds_add(s, "whole", b->data, b->len);
    seeds_add(s, "without_its_sum", b->data, b->len - ARCHIVE_SUM_BYTES);
    o.history = (struct history_id){.bytes = {1}, .since = 2};
    buf_clear(b);
    (void)archive_object_encode(&o, b, &e);
    archive_object_close(&o);
    seeds_add(s, "with_a_history", b->data, b->len - ARCHIVE_SUM_BYTES);
    seeds_add(s, "name", name, sizeof name - 1);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
