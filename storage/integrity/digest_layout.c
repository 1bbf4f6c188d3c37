#include "storage/integrity/digest_layout.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { LENGTH_BYTES = 4, VALUE_BYTES = 16, ABSENT_BYTES = LENGTH_BYTES + VALUE_BYTES };

static size_t absent_bytes(uint32_t columns)
{
    return (size_t)columns * ABSENT_BYTES;
}

int digest_layout_copy(struct digest_layout *to, const struct digest_layout *from, struct error *e)
{
    assert(to->absent == NULL);
    if (from->added > 0) {
        to->absent = malloc(absent_bytes(from->added));
        if (to->absent == NULL) {
            return error_set(e, Q_NOMEM, "out of memory");
        }
        memcpy(to->absent, from->absent, absent_bytes(from->added));
    }
    to->seed = from->seed;
    to->added = from->added;
    return Q_OK;
}

void digest_layout_close(struct digest_layout *l)
{
    free(l->absent);
    l->absent = NULL;
    l->added = 0;
}

static void put_absent(uint8_t *to, const uint8_t *value, size_t n)
{
    put_le32(to, (uint32_t)n);
    if (n <= VALUE_BYTES) {
        memset(to + LENGTH_BYTES, 0, VALUE_BYTES);
        memcpy(to + LENGTH_BYTES, value, n);
    } else {
        XXH128_hash_t h = XXH3_128bits(value, n);

        put_le64(to + LENGTH_BYTES, h.low64);
        put_le64(to + LENGTH_BYTES + sizeof h.low64, h.high64);
    }
}

int digest_layout_add(struct digest_layout *l, const uint8_t *value, size_t n, struct error *e)
{
    uint8_t *absent = realloc(l->absent, absent_bytes(l->added + 1));

    if (absent == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    l->absent = absent;
    put_absent(absent + absent_bytes(l->added++), value, n);
    return Q_OK;
}

bool digest_layout_is_absent(const struct digest_layout *l, uint32_t column, const uint8_t *value, size_t n)
{
    uint8_t found[ABSENT_BYTES];

    assert(column < l->added);
    const uint8_t *absent = l->absent + absent_bytes(column);
    if (n == 0 || get_le32(absent) != n) {
        return false;
    }
    put_absent(found, value, n);
    return memcmp(found, absent, sizeof found) == 0;
}

digest_sum digest_layout_sum(const struct digest_layout *l)
{
    if (l->added == 0) {
        return 0;
    }
    XXH128_hash_t h = XXH3_128bits_withSeed(l->absent, absent_bytes(l->added), ~l->seed);
    return (digest_sum)h.high64 << 64 | h.low64;
}

digest_sum digest_layout_share(uint64_t seed, uint64_t name_hash, digest_sum sum)
{
    return sum * ((digest_sum)(seed ^ name_hash) << 1 | 1);
}

void digest_layout_put(const struct digest_layout *l, struct buf *out)
{
    buf_put_u64(out, l->seed);
    buf_put_u32(out, l->added);
    if (l->added > 0) {
        buf_put_bytes(out, l->absent, absent_bytes(l->added));
    }
}

struct digest_layout digest_layout_get(struct cursor *c)
{
    struct digest_layout l = {.seed = cursor_u64(c)};

    l.added = cursor_u32(c);
    l.absent = (uint8_t *)(uintptr_t)cursor_bytes(c, absent_bytes(l.added));
    return l;
}
