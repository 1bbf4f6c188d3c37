#include "snapshots/chunks/chunk_over.h"

#include <assert.h>
#include <string.h>

#include <lz4.h>

#include "storage/sqlite/page_sum.h"

static const char magic[4] = {'Q', 'C', 'O', '1'};

static_assert(PAGE_BYTES < UINT16_MAX, "lengths of pages are 16 bits");

/* Returns the length of the page at offset AT in a chunk of N bytes. */
static size_t page_at(size_t n, size_t at)
{
    if (at >= n) {
        return 0;
    }
    return n - at < PAGE_BYTES ? n - at : PAGE_BYTES;
}

static void encode_page_over(const uint8_t *page, size_t n, const uint8_t *base, size_t base_n,
                             struct buf *out)
{
    LZ4_stream_t state;
    uint8_t block[PAGE_BYTES];
    if (n == base_n && memcmp(page, base, n) == 0) {
        buf_put_u16(out, 0);
        return;
    }
    LZ4_initStream(&state, sizeof state);
    LZ4_loadDict(&state, (const char *)base, (int)base_n);
    int packed = LZ4_compress_fast_continue(&state, (const char *)page, (char *)block, (int)n, (int)n - 1, 1);
    size_t stored = packed > 0 ? (size_t)packed : n;
    buf_put_u16(out, (uint16_t)stored);
    buf_put_bytes(out, packed > 0 ? block : page, stored);
}

int chunk_over_encode(const uint8_t *plain, size_t n, const struct chunk_name *base_name, const uint8_t *base,
                      size_t base_n, struct buf *out, struct error *e)
{
    assert(n > 0 && n <= CHUNK_BYTES && base_n <= CHUNK_BYTES);
    buf_put_bytes(out, magic, sizeof magic);
    buf_put_u32(out, (uint32_t)n);
    buf_put_bytes(out, base_name, sizeof *base_name);
    for (size_t at = 0; out->failed == Q_OK && at < n; at += PAGE_BYTES) {
        size_t of_base = page_at(base_n, at);
        encode_page_over(plain + at, page_at(n, at), of_base > 0 ? base + at : base, of_base, out);
    }
    return buf_check(out, "a chunk as a difference", e);
}

bool chunk_over_base(const void *p, size_t len, struct chunk_name *ret_base_name)
{
    const uint8_t *header = p;
    if (len < CHUNK_OVER_HEADER_BYTES || memcmp(header, magic, sizeof magic) != 0) {
        return false;
    }
    memcpy(ret_base_name, header + 8, sizeof *ret_base_name);
    return true;
}

/* Returns false if the bytes are not a valid page. */
static bool decode_page(struct cursor *c, const uint8_t *base, size_t base_n, uint8_t *ret_page, size_t n)
{
    size_t stored = cursor_u16(c);
    const uint8_t *from = cursor_bytes(c, stored);
    if (c->bad || stored > n || (stored == 0 && n != base_n)) {
        return false;
    }
    if (stored == 0) {
        memcpy(ret_page, base, n);
        return true;
    }
    if (stored == n) {
        memcpy(ret_page, from, n);
        return true;
    }
    return LZ4_decompress_safe_usingDict((const char *)from, (char *)ret_page, (int)stored, (int)n,
                                         (const char *)base, (int)base_n) == (int)n;
}

int chunk_over_decode(const void *p, size_t len, const uint8_t *base, size_t base_n, uint8_t *ret_plain,
                      size_t *ret_n, struct error *e)
{
    struct cursor c = cursor_of(p, len);
    assert(base_n <= CHUNK_BYTES);
    const uint8_t *begin = cursor_bytes(&c, sizeof magic);
    uint32_t n = cursor_u32(&c);
    cursor_bytes(&c, CHUNK_NAME_BYTES);
    bool good = !c.bad && memcmp(begin, magic, sizeof magic) == 0 && n > 0 && n <= CHUNK_BYTES;
    for (size_t at = 0; good && at < n; at += PAGE_BYTES) {
        size_t of_base = page_at(base_n, at);
        good = decode_page(&c, of_base > 0 ? base + at : NULL, of_base, ret_plain + at, page_at(n, at));
    }
    if (!good || cursor_left(&c) > 0) {
        return error_set(e, Q_CORRUPT, "a chunk that is stored as a difference cannot be decoded");
    }
    *ret_n = n;
    return 0;
}
