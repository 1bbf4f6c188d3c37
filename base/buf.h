/* buf: a byte buffer that grows up to a fixed maximum, and a cursor that reads such bytes back. Integers are
 * little-endian.
 *
 * Errors are sticky: after the first put that would pass the maximum, or the first get past the end, every
 * further call does nothing (gets return 0). The caller checks once, at the end. */
#ifndef QUORATE_BASE_BUF_H
#define QUORATE_BASE_BUF_H

#include <endian.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/error.h"

/* Fixed little-endian fields in memory that is known to be large enough. */
static inline uint16_t get_le16(const void *p)
{
    uint16_t v;
    memcpy(&v, p, sizeof v);
    return le16toh(v);
}

static inline void put_le16(void *p, uint16_t v)
{
    v = htole16(v);
    memcpy(p, &v, sizeof v);
}

static inline uint32_t get_le32(const void *p)
{
    uint32_t v;
    memcpy(&v, p, sizeof v);
    return le32toh(v);
}

static inline void put_le32(void *p, uint32_t v)
{
    v = htole32(v);
    memcpy(p, &v, sizeof v);
}

static inline uint64_t get_le64(const void *p)
{
    uint64_t v;
    memcpy(&v, p, sizeof v);
    return le64toh(v);
}

static inline void put_le64(void *p, uint64_t v)
{
    v = htole64(v);
    memcpy(p, &v, sizeof v);
}

/* The byte order of SQLite's files. */
static inline uint32_t get_be32(const void *p)
{
    return __builtin_bswap32(get_le32(p));
}

static inline bool is_all_zero(const uint8_t *p, size_t n)
{
    return n == 0 || (p[0] == 0 && memcmp(p, p + 1, n - 1) == 0);
}

struct buf {
    uint8_t *data;
    size_t len, cap, max;
    enum error_code failed; /* Q_OK, Q_TOO_BIG or Q_NOMEM */
};

/* No memory is taken before the first put. MAX is in bytes. */
void buf_init(struct buf *b, size_t max);
/* Frees the bytes; the buffer is then as after buf_init(). A zeroed struct may be closed. */
void buf_close(struct buf *b);
/* Like buf_close(), but first zeroes the content. Use it for secrets. */
void buf_wipe(struct buf *b);
/* Empties the buffer and clears a failure; keeps the memory. */
void buf_clear(struct buf *b);
/* As buf_clear(), but frees the memory if it exceeds KEPT_BYTES. */
void buf_clear_keeping(struct buf *b, size_t kept_bytes);
/* The bytes are returned (caller frees with free()); the buffer is then empty. NULL when nothing was ever
 * put. */
uint8_t *buf_detach(struct buf *b, size_t *ret_len);
/* Reserves N more bytes and returns their address, or NULL on failure. The caller adds the number of bytes
 * that it wrote to len. */
uint8_t *buf_reserve(struct buf *b, size_t n);
/* How much cap would grow if N more bytes were put now; 0 if that put would fail. */
size_t buf_growth(const struct buf *b, size_t n);

void buf_put_u8(struct buf *b, uint8_t v);
void buf_put_u16(struct buf *b, uint16_t v);
void buf_put_u32(struct buf *b, uint32_t v);
void buf_put_u64(struct buf *b, uint64_t v);
void buf_put_bytes(struct buf *b, const void *p, size_t n);
void buf_put_zeros(struct buf *b, size_t n);
/* A length (u32) and that many bytes. */
void buf_put_blob(struct buf *b, const void *p, size_t n);
/* Appends TEXT without its NUL. */
void buf_put_text(struct buf *b, const char *text);
void buf_put_decimal(struct buf *b, uint64_t v);
void buf_printf(struct buf *b, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Overwrites bytes that are already there; AT + 4 must be within len. For lengths known only at the end. */
void buf_set_u32(struct buf *b, size_t at, uint32_t v);
/* Returns 0, or the buffer's failure: "WHAT is larger than N bytes", or out of memory. */
[[nodiscard]] int buf_check(const struct buf *b, const char *what, struct error *e);

/* Makes space for one more item of SIZE bytes in an array. ARRAY is the address of the pointer to the items,
 * COUNT is their number, and CAP the capacity. Returns false, and changes nothing, if out of memory. */
bool array_grow(void *array, size_t count, size_t *cap, size_t size);

struct cursor {
    const uint8_t *p, *end;
    bool bad; /* true if a get went past the end */
};

/* The bytes are borrowed for the cursor's life. */
static inline struct cursor cursor_of(const void *p, size_t n)
{
    const uint8_t *bytes = p;
    /* NOLINTNEXTLINE(clang-analyzer-core.NullPointerArithm): P is NULL only if N is 0 */
    return (struct cursor){.p = bytes, .end = n ? bytes + n : bytes};
}

static inline size_t cursor_left(const struct cursor *c)
{
    return c->bad || c->p == NULL ? 0 : (size_t)(c->end - c->p);
}

/* True if the bytes that are left are those of TEXT. */
static inline bool cursor_is(const struct cursor *c, const char *text)
{
    return cursor_left(c) == strlen(text) && memcmp(c->p, text, strlen(text)) == 0;
}

/* Returns the next N bytes, inside the cursor's memory. If fewer are left, returns NULL and sets BAD. */
static inline const uint8_t *cursor_bytes(struct cursor *c, size_t n)
{
    static const uint8_t nothing[1];
    const uint8_t *p = c->p;
    if (c->bad || n > cursor_left(c)) {
        c->bad = true;
        return NULL;
    }
    if (n == 0) {
        return p == NULL ? nothing : p;
    }
    c->p += n;
    return p;
}

/* Copies the next N bytes to TO. If fewer are left, returns false and sets BAD. */
bool cursor_copy(struct cursor *c, void *to, size_t n);
uint8_t cursor_u8(struct cursor *c);
uint16_t cursor_u16(struct cursor *c);
uint32_t cursor_u32(struct cursor *c);
uint64_t cursor_u64(struct cursor *c);
/* Reads a blob of buf_put_blob(). Returns a cursor over its bytes, which is empty if C is bad. */
struct cursor cursor_blob(struct cursor *c);

#endif
