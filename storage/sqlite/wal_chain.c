#include "storage/sqlite/wal_chain.h"

#include <endian.h>
#include <string.h>

#include "base/buf.h"

enum {
    MAGIC = 0x377f0682, /* plus 1 if the checksums take the words as big-endian */
    /* Offsets in the header of the WAL. */
    PAGE_BYTES_AT = 8,
    HEADER_SALTS_AT = 16,
    HEADER_SUM_AT = 24,
    /* Offsets in the header of a frame. */
    PAGES_AFTER_AT = 4,
    SALTS_AT = 8,
    SUM_AT = 16,
};

static uint32_t get_word(const uint8_t *p, bool big_endian)
{
    return big_endian ? get_be32(p) : get_le32(p);
}

/* N is a multiple of 8. */
static void add_bytes(struct wal_chain *c, const uint8_t *p, size_t n)
{
    uint32_t sum[2] = {get_be32(c->sum), get_be32(c->sum + 4)};

    for (size_t at = 0; at < n; at += 8) {
        sum[0] += get_word(p + at, c->big_endian) + sum[1];
        sum[1] += get_word(p + at + 4, c->big_endian) + sum[0];
    }
    for (unsigned i = 0; i < sizeof c->sum; i++) {
        c->sum[i] = (uint8_t)(sum[i / 4] >> (24 - 8 * (i % 4)));
    }
}

static void add_frame(struct wal_chain *c, const uint8_t frame[WAL_FRAME_BYTES])
{
    add_bytes(c, frame, SALTS_AT);
    add_bytes(c, frame + WAL_FRAME_HEADER_BYTES, PAGE_BYTES);
}

bool wal_frame_is_unsigned(const uint8_t header[WAL_FRAME_HEADER_BYTES])
{
    static const uint8_t zeros[WAL_FRAME_HEADER_BYTES - SALTS_AT];

    return get_be32(header) != 0 && memcmp(header + SALTS_AT, zeros, sizeof zeros) == 0;
}

uint32_t wal_frame_page(const uint8_t header[WAL_FRAME_HEADER_BYTES])
{
    return get_be32(header);
}

bool wal_frame_commits(const uint8_t header[WAL_FRAME_HEADER_BYTES])
{
    return get_be32(header + PAGES_AFTER_AT) != 0;
}

bool wal_chain_begin(struct wal_chain *c, const uint8_t header[WAL_HEADER_BYTES])
{
    uint32_t magic = get_be32(header);

    *c = (struct wal_chain){.big_endian = magic == MAGIC + 1};
    memcpy(c->salts, header + HEADER_SALTS_AT, sizeof c->salts);
    add_bytes(c, header, HEADER_SUM_AT);
    return (magic == MAGIC || c->big_endian) && get_be32(header + PAGE_BYTES_AT) == PAGE_BYTES &&
           memcmp(header + HEADER_SUM_AT, c->sum, sizeof c->sum) == 0;
}

void wal_header_put_unknown(uint8_t ret_header[WAL_HEADER_BYTES])
{
    const uint32_t words[WAL_HEADER_BYTES / 4] = {htobe32(MAGIC), htobe32(WAL_UNKNOWN_VERSION),
                                                  htobe32(PAGE_BYTES)};
    struct wal_chain c = {.big_endian = false};

    memcpy(ret_header, words, sizeof words);
    add_bytes(&c, ret_header, HEADER_SUM_AT);
    memcpy(ret_header + HEADER_SUM_AT, c.sum, sizeof c.sum);
}

bool wal_chain_owns(const struct wal_chain *c, const uint8_t header[WAL_FRAME_HEADER_BYTES])
{
    return memcmp(header + SALTS_AT, c->salts, sizeof c->salts) == 0;
}

bool wal_chain_fits(const struct wal_chain *c, const uint8_t frame[WAL_FRAME_BYTES])
{
    struct wal_chain next = *c;

    add_frame(&next, frame);
    return wal_chain_owns(c, frame) && memcmp(frame + SUM_AT, next.sum, sizeof next.sum) == 0;
}

void wal_chain_pass(struct wal_chain *c, const uint8_t header[WAL_FRAME_HEADER_BYTES])
{
    memcpy(c->sum, header + SUM_AT, sizeof c->sum);
}

void wal_chain_sign(struct wal_chain *c, uint8_t frame[WAL_FRAME_BYTES])
{
    add_frame(c, frame);
    memcpy(frame + SALTS_AT, c->salts, sizeof c->salts);
    memcpy(frame + SUM_AT, c->sum, sizeof c->sum);
}

/* Finds the last signed frame up to LAST, or 0, and sets C to the state after it. */
static int find_signed(sqlite3_file *wal, uint64_t last, struct wal_chain *c, uint64_t *ret_frame)
{
    uint8_t header[WAL_HEADER_BYTES];
    int rc = wal->pMethods->xRead(wal, header, WAL_HEADER_BYTES, 0);

    if (rc == SQLITE_OK && !wal_chain_begin(c, header)) {
        rc = SQLITE_IOERR_READ;
    }
    for (; rc == SQLITE_OK && last > 0; last--) {
        rc = wal->pMethods->xRead(wal, header, WAL_FRAME_HEADER_BYTES, wal_frame_offset(last));
        if (rc == SQLITE_OK && !wal_frame_is_unsigned(header)) {
            wal_chain_pass(c, header);
            break;
        }
    }
    *ret_frame = last;
    return rc;
}

int wal_chain_complete(sqlite3_file *wal, uint64_t last, uint8_t ret_sum[WAL_CHAIN_SUM_BYTES])
{
    uint8_t frame[WAL_FRAME_BYTES];
    struct wal_chain c = {.big_endian = false};
    uint64_t at;
    int rc = find_signed(wal, last, &c, &at);

    while (rc == SQLITE_OK && at++ < last) {
        rc = wal->pMethods->xRead(wal, frame, WAL_FRAME_BYTES, wal_frame_offset(at));
        if (rc == SQLITE_OK) {
            wal_chain_sign(&c, frame);
            rc = wal->pMethods->xWrite(wal, frame, WAL_FRAME_HEADER_BYTES, wal_frame_offset(at));
        }
    }
    memcpy(ret_sum, c.sum, sizeof c.sum);
    return rc;
}
