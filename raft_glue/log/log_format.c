#include "raft_glue/log/log_format.h"

#include <assert.h>
#include <stddef.h>
#include <string.h>
#include <xxhash.h>

#include "base/buf.h"
#include "base/crc32c.h"

enum { SEGMENT_VERSION = 1, SEGMENT_BEGINS = 1, GROUP_HASHED = 64, RECORD_CHAINED = 24, RECORD_SUMMED = 36 };

static const char segment_magic[8] = {'Q', 'R', 'T', 'S', 'E', 'G', 'M', 'T'};
static const char mark_magic[8] = {'Q', 'R', 'T', 'M', 'A', 'R', 'K', '1'};
static const char group_magic[4] = {'Q', 'R', 'T', 'G'};

/* Encodes N u64 fields of STRUCT_, from OFFSET on. log_format.h declares them in the order of the disk. */
static void put_u64s(uint8_t *to, const void *struct_, size_t offset, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        uint64_t v;
        memcpy(&v, (const uint8_t *)struct_ + offset + i * sizeof v, sizeof v);
        put_le64(to + i * sizeof v, v);
    }
}

static void get_u64s(const uint8_t *from, void *struct_, size_t offset, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        uint64_t v = get_le64(from + i * sizeof v);
        memcpy((uint8_t *)struct_ + offset + i * sizeof v, &v, sizeof v);
    }
}

void format_segment_put(const struct format_segment *s, uint8_t *block)
{
    memset(block, 0, ENV_BLOCK);
    memcpy(block, segment_magic, sizeof segment_magic);
    put_le32(block + 8, SEGMENT_VERSION);
    put_le32(block + 12, s->begins ? SEGMENT_BEGINS : 0);
    put_u64s(block + 16, s, offsetof(struct format_segment, sequence), 8);
    put_le32(block + 84, crc32c(0, block, 84));
}

int format_segment_get(const uint8_t *block, struct format_segment *ret_segment, struct error *e)
{
    if (memcmp(block, segment_magic, sizeof segment_magic) != 0 ||
        get_le32(block + 84) != crc32c(0, block, 84)) {
        return error_set(e, Q_CORRUPT, "offset 0: the segment's header is damaged");
    }
    if (get_le32(block + 8) != SEGMENT_VERSION) {
        return error_set(e, Q_MISMATCH, "segment of version %u; this program knows version %d",
                         get_le32(block + 8), SEGMENT_VERSION);
    }
    ret_segment->begins = get_le32(block + 12) & SEGMENT_BEGINS;
    get_u64s(block + 16, ret_segment, offsetof(struct format_segment, sequence), 8);
    return 0;
}

uint64_t format_group_put(const struct format_group *g, uint64_t salt, uint8_t *p)
{
    memcpy(p, group_magic, sizeof group_magic);
    put_le32(p + 4, g->bytes);
    put_u64s(p + 8, g, offsetof(struct format_group, number), 6);
    put_le32(p + 56, g->records);
    put_le32(p + 60, 0);
    uint64_t hash = XXH3_64bits_withSeed(p, GROUP_HASHED, salt);
    put_le64(p + 64, hash);
    return hash;
}

bool format_group_get(const uint8_t *p, size_t n, const uint64_t *salt, struct format_group *ret_group,
                      uint64_t *ret_chain)
{
    uint32_t bytes = get_le32(p + 4);
    if (n < ENV_BLOCK || memcmp(p, group_magic, sizeof group_magic) != 0 || bytes == 0 ||
        bytes % ENV_BLOCK != 0 || bytes > n || get_le64(p + 24) >= get_le64(p + 8)) {
        return false;
    }
    uint64_t hash = get_le64(p + 64);
    if (salt != NULL && XXH3_64bits_withSeed(p, GROUP_HASHED, *salt) != hash) {
        return false;
    }
    ret_group->bytes = bytes;
    ret_group->records = get_le32(p + 56);
    get_u64s(p + 8, ret_group, offsetof(struct format_group, number), 6);
    *ret_chain = hash;
    return true;
}

static void record_fields_put(const struct log_entry *entry, uint8_t *p)
{
    put_le32(p, entry->len);
    put_le32(p + 4, entry->type);
    put_le64(p + 8, entry->index);
    put_le64(p + 16, entry->term);
}

uint64_t format_record_chain(const struct log_entry *entry, uint64_t chain)
{
    uint8_t fields[RECORD_CHAINED];
    record_fields_put(entry, fields);
    return XXH3_64bits_withSeed(entry->len ? entry->data : fields, entry->len,
                                XXH3_64bits_withSeed(fields, sizeof fields, chain));
}

uint64_t format_record_put(const struct log_entry *entry, uint64_t chain, uint8_t *p)
{
    chain = format_record_chain(entry, chain);
    record_fields_put(entry, p);
    put_le64(p + 24, chain);
    put_le32(p + 32, crc32c(0, entry->data, entry->len));
    put_le32(p + 36, crc32c(0, p, RECORD_SUMMED));
    if (entry->len > 0) {
        memcpy(p + FORMAT_RECORD_BYTES, entry->data, entry->len);
    }
    return chain;
}

enum format_record_state format_record_get(const uint8_t *p, size_t n, struct log_entry *ret_entry,
                                           uint64_t *ret_chain)
{
    if (n < FORMAT_RECORD_BYTES || get_le32(p + 36) != crc32c(0, p, RECORD_SUMMED)) {
        return FORMAT_RECORD_LOST;
    }
    uint32_t len = get_le32(p), type = get_le32(p + 4);
    if (len > n - FORMAT_RECORD_BYTES || type < LOG_COMMANDS || type > LOG_CONFIGURATION) {
        return FORMAT_RECORD_LOST;
    }
    *ret_entry = (struct log_entry){
        .index = get_le64(p + 8),
        .term = get_le64(p + 16),
        .type = (enum log_entry_type)type,
        .data = p + FORMAT_RECORD_BYTES,
        .len = len,
    };
    *ret_chain = get_le64(p + 24);
    bool good = get_le32(p + 32) == crc32c(0, p + FORMAT_RECORD_BYTES, len);
    return good ? FORMAT_RECORD_GOOD : FORMAT_RECORD_BAD_PAYLOAD;
}

void format_mark_put(const struct format_mark *m, uint8_t *block)
{
    memset(block, 0, ENV_BLOCK);
    memcpy(block, mark_magic, sizeof mark_magic);
    put_u64s(block + 8, m, offsetof(struct format_mark, version), 8);
    put_le32(block + 76, crc32c(0, block, 76));
}

bool format_mark_get(const uint8_t *block, struct format_mark *ret_mark)
{
    if (memcmp(block, mark_magic, sizeof mark_magic) != 0 || get_le32(block + 76) != crc32c(0, block, 76)) {
        return false;
    }
    get_u64s(block + 8, ret_mark, offsetof(struct format_mark, version), 8);
    return true;
}
