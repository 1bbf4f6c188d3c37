#include "backup/format/archive_object.h"

#include <assert.h>
#include <inttypes.h>
#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/crc32c.h"
#include "storage/command/batch.h"

static const char archive_magic[7] = {'Q', 'R', 'T', 'A', 'R', 'C', 'H'};
static const uint32_t end_sum_bit = UINT32_C(1) << 31;

enum {
    VERSION_WITHOUT_ID = '1',
    VERSION_WITH_ID = '2',
    HEADER_BYTES = 8 + MANIFEST_CLUSTER_ID_BYTES + 4 + HISTORY_ID_TEXT_MAX + 3 * 8 + 3 * 4,
    RECORD_HEADER_BYTES = 1 + 8 + 4,
    LZ4_RATIO_MAX = 255,
    LZ4_SPEED = 4, /* LZ4's "acceleration": every client write costs compression time */
};

static_assert(HEADER_BYTES + LZ4_COMPRESSBOUND(ARCHIVE_RECORDS_MAX) + ARCHIVE_SUM_BYTES <= ARCHIVE_FILE_MAX,
              "each object fits into a file");

void archive_name_text(const struct archive_name *name, char ret_text[ARCHIVE_NAME_MAX])
{
    snprintf(ret_text, ARCHIVE_NAME_MAX, "%016" PRIx64 "-%016" PRIx64 "-%" PRIu64 "-%" PRIu64, name->first,
             name->last, name->time_ms, name->node);
}

static bool is_range(uint64_t first, uint64_t last)
{
    return first > 0 && first <= last && last < UINT64_MAX;
}

bool archive_name_parse(const char *text, struct archive_name *ret_name)
{
    char again[ARCHIVE_NAME_MAX];
    struct archive_name name;
    char *end;

    name.first = strtoull(text, &end, 16);
    name.last = strtoull(end + (*end == '-'), &end, 16);
    name.time_ms = strtoull(end + (*end == '-'), &end, 10);
    name.node = strtoull(end + (*end == '-'), &end, 10);
    archive_name_text(&name, again);
    if (strcmp(text, again) != 0 || !is_range(name.first, name.last)) {
        return false;
    }
    *ret_name = name;
    return true;
}

/* Returns 0 also for a batch of a later release, which this release cannot decode. */
static uint64_t time_of_entry(const struct archive_entry *entry)
{
    struct batch batch;

    if (entry->type != ARCHIVE_COMMANDS || batch_decode(entry->data, entry->len, &batch, NULL) != 0) {
        return 0;
    }
    return batch.time_ms;
}

void archive_object_begin(struct archive_object *o, uint64_t index, uint64_t term)
{
    o->first = index + 1;
    o->last = index;
    o->before_term = o->last_term = term;
    o->time_ms = 0;
    o->end_sum = 0;
    if (o->records.max == 0) {
        buf_init(&o->records, ARCHIVE_RECORDS_MAX);
    }
    buf_clear(&o->records);
}

void archive_object_close(struct archive_object *o)
{
    buf_close(&o->records);
    archive_object_begin(o, o->last, o->last_term);
}

static void count_entry(struct archive_object *o, uint64_t term, uint64_t time_ms)
{
    o->last++;
    o->last_term = term;
    o->time_ms = time_ms > o->time_ms ? time_ms : o->time_ms;
}

int archive_object_add(struct archive_object *o, const struct archive_entry *entry, struct error *e)
{
    assert(entry->index == o->last + 1);
    if (buf_reserve(&o->records, (size_t)RECORD_HEADER_BYTES + entry->len) == NULL) {
        int rv = buf_check(&o->records, "an object of the archive", e);
        o->records.failed = Q_OK;
        return rv;
    }
    buf_put_u8(&o->records, entry->type);
    buf_put_u64(&o->records, entry->term);
    buf_put_blob(&o->records, entry->data, entry->len);
    count_entry(o, entry->term, time_of_entry(entry));
    o->end_sum = 0;
    return 0;
}

void archive_sum(const void *p, size_t n, uint8_t ret_sum[ARCHIVE_SUM_BYTES])
{
    XXH128_canonical_t sum;

    XXH128_canonicalFromHash(&sum, XXH3_128bits(p, n));
    memcpy(ret_sum, sum.digest, ARCHIVE_SUM_BYTES);
}

uint32_t archive_digest_sum(const uint8_t digest[MANIFEST_DIGEST_BYTES])
{
    return crc32c(0, digest, MANIFEST_DIGEST_BYTES) | end_sum_bit;
}

static void put_version_and_ids(const struct archive_object *o, struct buf *out)
{
    bool has_id = history_id_is_drawn(&o->history);
    char text[HISTORY_ID_TEXT_MAX];

    buf_put_u8(out, has_id ? VERSION_WITH_ID : VERSION_WITHOUT_ID);
    buf_put_bytes(out, o->cluster_id, sizeof o->cluster_id);
    if (has_id) {
        history_id_format(&o->history, text);
        buf_put_blob(out, text, strlen(text));
    }
}

int archive_object_encode(const struct archive_object *o, struct buf *out, struct error *e)
{
    size_t start = out->len;
    int room = LZ4_compressBound((int)o->records.len);
    uint8_t sum[ARCHIVE_SUM_BYTES];

    assert(!archive_object_is_empty(o));
    buf_put_bytes(out, archive_magic, sizeof archive_magic);
    put_version_and_ids(o, out);
    buf_put_u64(out, o->first);
    buf_put_u64(out, o->last);
    buf_put_u64(out, o->before_term);
    buf_put_u32(out, o->end_sum != 0 ? o->end_sum : o->sqlite_version);
    buf_put_u32(out, (uint32_t)o->records.len);
    buf_put_u32(out, 0);
    uint8_t *block = buf_reserve(out, (size_t)room + sizeof sum);
    if (block == NULL) {
        return buf_check(out, "an object of the archive", e);
    }
    int packed =
        LZ4_compress_fast((const char *)o->records.data, (char *)block, (int)o->records.len, room, LZ4_SPEED);
    assert(packed > 0);
    buf_set_u32(out, out->len - 4, (uint32_t)packed);
    out->len += (size_t)packed;
    archive_sum(out->data + start, out->len - start, sum);
    buf_put_bytes(out, sum, sizeof sum);
    return 0;
}

struct archive_cursor archive_object_entries(const struct archive_object *o)
{
    return (struct archive_cursor){.records = cursor_of(o->records.data, o->records.len), .index = o->first};
}

bool archive_cursor_next(struct archive_cursor *c, struct archive_entry *ret_entry)
{
    struct archive_entry entry = {.index = c->index};

    if (cursor_left(&c->records) == 0) {
        return false;
    }
    entry.type = cursor_u8(&c->records);
    entry.term = cursor_u64(&c->records);
    entry.len = cursor_u32(&c->records);
    entry.data = cursor_bytes(&c->records, entry.len);
    if (c->records.bad) {
        return false;
    }
    entry.time_ms = time_of_entry(&entry);
    c->index++;
    *ret_entry = entry;
    return true;
}

void archive_object_cut(struct archive_object *o, uint64_t index)
{
    struct archive_cursor entries = archive_object_entries(o);
    struct archive_entry entry;

    if (index < o->first) {
        return;
    }
    while (entries.index <= index && archive_cursor_next(&entries, &entry)) {
        o->before_term = entry.term;
    }
    o->first = entries.index;
    o->records.len = cursor_left(&entries.records);
    if (o->records.len > 0) {
        memmove(o->records.data, entries.records.p, o->records.len);
    }
    o->time_ms = 0;
    for (entries = archive_object_entries(o); archive_cursor_next(&entries, &entry);) {
        o->time_ms = entry.time_ms > o->time_ms ? entry.time_ms : o->time_ms;
    }
}

bool archive_object_is_empty(const struct archive_object *o)
{
    return o->records.len == 0;
}

struct archive_name archive_object_name(const struct archive_object *o, uint64_t node)
{
    return (struct archive_name){.first = o->first, .last = o->last, .time_ms = o->time_ms, .node = node};
}

struct history_mark archive_object_mark(const struct archive_object *o)
{
    struct history_mark mark = {.id = o->history, .index = o->last, .time_ms = o->time_ms};

    memcpy(mark.cluster_id, o->cluster_id, sizeof mark.cluster_id);
    return mark;
}

static int check_sum_and_version(const uint8_t *p, size_t n, struct error *e)
{
    uint8_t sum[ARCHIVE_SUM_BYTES];

    if (n <= sizeof archive_magic + sizeof sum || memcmp(p, archive_magic, sizeof archive_magic) != 0) {
        return error_set(e, Q_CORRUPT, "not an object of the archive");
    }
    archive_sum(p, n - sizeof sum, sum);
    if (memcmp(sum, p + n - sizeof sum, sizeof sum) != 0) {
        return error_set(e, Q_CORRUPT, "its content fails its checksum");
    }
    if (p[sizeof archive_magic] != VERSION_WITHOUT_ID && p[sizeof archive_magic] != VERSION_WITH_ID) {
        return error_set(e, Q_MISMATCH, "unknown version of the archive's format: use a newer release");
    }
    return 0;
}

static int unpack_records(struct cursor block, uint32_t plain, struct buf *records, struct error *e)
{
    size_t packed = cursor_left(&block);

    if (plain == 0 || plain > ARCHIVE_RECORDS_MAX || packed > ARCHIVE_FILE_MAX ||
        plain > packed * LZ4_RATIO_MAX) {
        return error_set(e, Q_CORRUPT, "its lengths contradict each other");
    }
    uint8_t *to = buf_reserve(records, plain);
    if (to == NULL) {
        return buf_check(records, "an object of the archive", e);
    }
    if (LZ4_decompress_safe((const char *)block.p, (char *)to, (int)packed, (int)plain) != (int)plain) {
        return error_set(e, Q_CORRUPT, "its entries cannot be decompressed");
    }
    records->len = plain;
    return 0;
}

/* Sets the last index, the last term and the time of O from its records, which must end at LAST. */
static int count_records(struct archive_object *o, uint64_t last, struct error *e)
{
    struct archive_cursor entries = archive_object_entries(o);
    struct archive_entry entry;

    while (o->last < last && archive_cursor_next(&entries, &entry)) {
        count_entry(o, entry.term, entry.time_ms);
    }
    if (o->last != last || cursor_left(&entries.records) != 0) {
        return error_set(e, Q_CORRUPT, "its entries are not those of its header");
    }
    return 0;
}

static struct history_id get_history(struct cursor *c)
{
    struct history_id history = {.since = 0};
    struct cursor blob = cursor_blob(c);
    size_t n = cursor_left(&blob);
    char text[HISTORY_ID_TEXT_MAX] = "";

    if (n > 0 && n < sizeof text) {
        memcpy(text, blob.p, n);
    }
    c->bad |= strlen(text) != n || !history_id_parse(text, &history);
    return history;
}

static int decode_fields(struct cursor *c, struct archive_object *o, struct error *e)
{
    bool has_id = cursor_u8(c) == VERSION_WITH_ID;
    const uint8_t *cluster_id = cursor_bytes(c, sizeof o->cluster_id);
    struct history_id history = has_id ? get_history(c) : (struct history_id){.since = 0};
    uint64_t first = cursor_u64(c);
    uint64_t last = cursor_u64(c);
    uint64_t before_term = cursor_u64(c);
    uint32_t sum_or_version = cursor_u32(c);
    uint32_t plain = cursor_u32(c);
    struct cursor block = cursor_blob(c);

    if (c->bad || cursor_left(c) > 0 || !is_range(first, last)) {
        return error_set(e, Q_CORRUPT, "its header contradicts itself");
    }
    archive_object_begin(o, first - 1, before_term);
    memcpy(o->cluster_id, cluster_id, sizeof o->cluster_id);
    o->history = history;
    o->end_sum = (sum_or_version & end_sum_bit) != 0 ? sum_or_version : 0;
    o->sqlite_version = o->end_sum == 0 ? sum_or_version : 0;
    TRY(unpack_records(block, plain, &o->records, e));
    return count_records(o, last, e);
}

int archive_object_decode(const void *p, size_t n, struct archive_object *o, struct error *e)
{
    int rv = check_sum_and_version(p, n, e);

    if (rv == 0) {
        struct cursor fields = cursor_of(p, n - ARCHIVE_SUM_BYTES);
        cursor_bytes(&fields, sizeof archive_magic);
        rv = decode_fields(&fields, o, e);
    }
    if (rv != 0) {
        archive_object_begin(o, 0, 0);
    }
    return rv;
}
