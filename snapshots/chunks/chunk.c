#include "snapshots/chunks/chunk.h"

#include <assert.h>
#include <string.h>

#include "base/hex.h"

/* The SHA256_*() calls allocate no memory, so a hash cannot fail. OpenSSL deprecates them only in favour of
 * providers. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <lz4.h>
#include <openssl/crypto.h>
#include <openssl/sha.h>

#include "storage/sqlite/page_sum.h"

static const char magic[4] = {'Q', 'C', 'K', '1'};

enum { KIND_PLAIN = 0, KIND_LZ4 = 1 };

static_assert(CHUNK_NAME_BYTES == SHA256_DIGEST_LENGTH, "names are SHA-256");
static_assert(CHUNK_PAGES * PAGE_BYTES == CHUNK_BYTES, "a chunk is whole pages");
static_assert(CHUNK_HEX == 2 * CHUNK_NAME_BYTES + 1, "two digits for each byte");

void chunk_name_of(const void *plain, size_t n, struct chunk_name *ret_name)
{
    SHA256_CTX state;
    int good = SHA256_Init(&state) == 1 && SHA256_Update(&state, plain, n) == 1 &&
               SHA256_Final(ret_name->sha256, &state) == 1;
    assert(good);
}

void chunk_name_text(const struct chunk_name *name, char ret_text[CHUNK_HEX])
{
    hex_text(name->sha256, CHUNK_NAME_BYTES, ret_text);
}

bool chunk_name_parse(const char *text, struct chunk_name *ret_name)
{
    return strspn(text, "0123456789abcdef") == CHUNK_HEX - 1 && text[CHUNK_HEX - 1] == '\0' &&
           OPENSSL_hexstr2buf_ex(ret_name->sha256, CHUNK_NAME_BYTES, NULL, text, '\0') == 1;
}

bool chunk_name_equal(const struct chunk_name *a, const struct chunk_name *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

int chunk_encode(const void *plain, size_t n, struct buf *out, struct error *e)
{
    assert(n > 0 && n <= CHUNK_BYTES);
    uint8_t *p = buf_reserve(out, CHUNK_HEADER_BYTES + n);
    if (p == NULL) {
        return buf_check(out, "an encoded chunk", e);
    }
    /* The output limit is N - 1: a chunk that LZ4 does not shorten is stored uncompressed. */
    int packed = LZ4_compress_default(plain, (char *)p + CHUNK_HEADER_BYTES, (int)n, (int)n - 1);
    size_t stored = packed > 0 ? (size_t)packed : n;
    memset(p, 0, CHUNK_HEADER_BYTES);
    memcpy(p, magic, sizeof magic);
    p[4] = packed > 0 ? KIND_LZ4 : KIND_PLAIN;
    put_le32(p + 8, (uint32_t)n);
    put_le32(p + 12, (uint32_t)stored);
    if (packed <= 0) {
        memcpy(p + CHUNK_HEADER_BYTES, plain, n);
    }
    out->len += CHUNK_HEADER_BYTES + stored;
    return 0;
}

int chunk_unpack(const void *p, size_t n, uint8_t *ret_plain, size_t *ret_n, struct error *e)
{
    const uint8_t *header = p;
    if (n <= CHUNK_HEADER_BYTES || memcmp(header, magic, sizeof magic) != 0) {
        return error_set(e, Q_CORRUPT, "not an encoded chunk");
    }
    uint32_t plain = get_le32(header + 8), stored = get_le32(header + 12);
    if (plain == 0 || plain > CHUNK_BYTES || stored != n - CHUNK_HEADER_BYTES || header[5] != 0 ||
        header[6] != 0 || header[7] != 0) {
        return error_set(e, Q_CORRUPT, "the header of an encoded chunk contradicts itself");
    }
    const uint8_t *body = header + CHUNK_HEADER_BYTES;
    if (header[4] == KIND_PLAIN && stored == plain) {
        memcpy(ret_plain, body, plain);
    } else if (header[4] != KIND_LZ4 || LZ4_decompress_safe((const char *)body, (char *)ret_plain,
                                                            (int)stored, (int)plain) != (int)plain) {
        return error_set(e, Q_CORRUPT, "an encoded chunk cannot be decoded");
    }
    *ret_n = plain;
    return 0;
}

int chunk_decode(const void *p, size_t n, const struct chunk_name *name, uint8_t *ret_plain, size_t *ret_n,
                 struct error *e)
{
    struct chunk_name found;
    char text[CHUNK_HEX];
    size_t plain;
    chunk_name_text(name, text);
    if (chunk_unpack(p, n, ret_plain, &plain, e) != 0) {
        return error_wrap(e, "chunk %s", text);
    }
    chunk_name_of(ret_plain, plain, &found);
    if (!chunk_name_equal(&found, name)) {
        return error_set(e, Q_CORRUPT, "chunk %s: its content has another hash", text);
    }
    *ret_n = plain;
    return 0;
}
