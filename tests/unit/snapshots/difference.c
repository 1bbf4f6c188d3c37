#include "tests/unit/snapshots/difference.h"

#include <assert.h>
#include <lz4.h>

#include "storage/sqlite/page_sum.h"

static size_t page_at(size_t n, size_t at)
{
    size_t left = at < n ? n - at : 0;
    return left < PAGE_BYTES ? left : PAGE_BYTES;
}

/* Appends one page. There is room. */
static void encode_page(const uint8_t *page, size_t n, const uint8_t *base, size_t base_n, struct buf *out)
{
    LZ4_stream_t state;
    if (n == base_n && memcmp(page, base, n) == 0) {
        buf_put_u16(out, 0);
        return;
    }
    LZ4_initStream(&state, sizeof state);
    if (base_n > 0) {
        LZ4_loadDict(&state, (const char *)base, (int)base_n);
    }
    uint8_t *to = out->data + out->len + 2;
    int packed = LZ4_compress_fast_continue(&state, (const char *)page, (char *)to, (int)n, (int)n - 1, 1);
    if (packed <= 0) {
        memcpy(to, page, n);
        packed = (int)n;
    }
    buf_put_u16(out, (uint16_t)packed);
    out->len += (size_t)packed;
}

int difference_encode(const uint8_t *plain, size_t n, const struct chunk_name *base_name, const uint8_t *base,
                      size_t base_n, struct buf *out, struct error *e)
{
    assert(n > 0 && n <= CHUNK_BYTES && base_n <= CHUNK_BYTES);
    if (buf_reserve(out, CHUNK_OVER_HEADER_BYTES + n + 2 * CHUNK_PAGES) == NULL) {
        return buf_check(out, "a chunk as a difference", e);
    }
    buf_put_text(out, "QCO1");
    buf_put_u32(out, (uint32_t)n);
    buf_put_bytes(out, base_name, sizeof *base_name);
    for (size_t at = 0; at < n; at += PAGE_BYTES) {
        size_t of_base = page_at(base_n, at);
        encode_page(plain + at, page_at(n, at), of_base > 0 ? base + at : NULL, of_base, out);
    }
    return 0;
}
