#include "env/crypt/block_file.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "env/crypt/block_layout.h"

enum {
    /* The maximum size of one read or write on the underlying file. SQLite's own VFS writes less than 128 KiB
     * at once. */
    SPAN_BYTES = 31 * 4120,
    PLAIN_WAL_KEPT = 4, /* bytes of SQLite's magic number */
};

/* ---- the header ---- */

static int take_key(struct block_file *f, struct file_key *key, uint64_t header_bytes, struct error *e)
{
    int rv = xts_new(key, &f->xts, e);

    explicit_bzero(key, sizeof *key);
    f->header_bytes = header_bytes;
    return rv;
}

int block_file_make_temporary(struct block_file *f, struct error *e)
{
    struct file_key key;

    env_random(f->env, &key, sizeof key);
    f->shape = FILE_LOOSE;
    return take_key(f, &key, 0, e);
}

void block_file_close(struct block_file *f)
{
    xts_free(f->xts);
    free(f->buffer);
    f->xts = NULL;
    f->buffer = NULL;
    f->buffer_bytes = 0;
    f->plain = f->doubts_header = false;
}

static bool is_known(const struct block_file *f)
{
    return f->plain || f->xts != NULL;
}

/* Reads the header to find out whether the file is encrypted. If that stays unknown, *RET_STORED is the size
 * on disk. Gets the size first, so that it cannot include a header that another handle writes after the
 * read. */
static int read_header(struct block_file *f, uint64_t *ret_stored, struct error *e)
{
    uint8_t bytes[BLOCK_HEADER_BYTES] = {0};
    struct block_header_reading found;
    size_t n = 0;

    TRY(f->ops->size(f->raw, ret_stored, e));
    if (*ret_stored == 0) {
        return 0;
    }
    TRY(f->ops->read(f->raw, 0, bytes, (size_t)MIN(*ret_stored, sizeof bytes), &n, e));
    TRY(block_header_read(f->ring, bytes, n, &found, e));
    f->plain = found.identity.kind == FILE_PLAIN && keyring_state(f->ring) != KEYRING_ENCRYPTED;
    if (found.identity.kind != FILE_ENCRYPTED || found.identity.header.shape == FILE_SEALED) {
        explicit_bzero(&found, sizeof found);
        return 0;
    }
    if (found.repaired && f->writable) {
        /* A failed repair is ignored, because one copy of the header is still intact. */
        f->ops->write(f->raw, 0, bytes, sizeof bytes, NULL);
    }
    f->shape = found.identity.header.shape;
    f->doubts_header = f->shape != FILE_LOOSE && *ret_stored <= sizeof bytes;
    return take_key(f, &found.key, BLOCK_HEADER_BYTES, e);
}

static int identify(struct block_file *f, uint64_t *ret_stored, struct error *e)
{
    return is_known(f) ? 0 : read_header(f, ret_stored, e);
}

static int write_new_header(struct block_file *f, struct file_key *ret_key, struct error *e)
{
    uint8_t bytes[BLOCK_HEADER_BYTES];

    TRY(block_header_make(f->env, f->ring, f->shape, bytes, ret_key, e));
    TRY(f->ops->write(f->raw, 0, bytes, sizeof bytes, e));
    return f->shape == FILE_LOOSE ? 0 : f->ops->sync(f->raw, e);
}

static int write_header(struct block_file *f, struct error *e)
{
    struct file_key key;
    int rv = write_new_header(f, &key, e);

    if (rv == 0) {
        rv = take_key(f, &key, BLOCK_HEADER_BYTES, e);
    }
    explicit_bzero(&key, sizeof key);
    return rv;
}

/* After a failed sync the page cache still shows the header, but no later sync saves it. A power loss would
 * then leave all content without its key. */
static int rewrite_header(struct block_file *f, struct error *e)
{
    uint8_t bytes[BLOCK_HEADER_BYTES] = {0};
    size_t n = 0;

    TRY(f->ops->read(f->raw, 0, bytes, sizeof bytes, &n, e));
    TRY(f->ops->write(f->raw, 0, bytes, sizeof bytes, e));
    TRY(f->ops->sync(f->raw, e));
    f->doubts_header = false;
    return 0;
}

/* Prepares F for a write by finding out whether it is encrypted. If it has no valid encryption header, writes
 * one or decides that the file is unencrypted. */
static int prepare_write(struct block_file *f, struct error *e)
{
    uint64_t stored = 0;

    TRY(identify(f, &stored, e));
    if (is_known(f)) {
        return f->doubts_header ? rewrite_header(f, e) : 0;
    }
    f->plain = stored == 0 && keyring_state(f->ring) == KEYRING_DECRYPTING && !f->stays_encrypted;
    return f->plain ? 0 : write_header(f, e);
}

/* ---- sizes ---- */

static uint64_t plain_size(const struct block_file *f, uint64_t stored)
{
    uint64_t header = f->xts != NULL ? f->header_bytes : BLOCK_HEADER_BYTES;

    if (f->plain) {
        return stored;
    }
    return stored > header ? block_layout_plain_size(f->shape, stored - header) : 0;
}

int block_file_size(struct block_file *f, uint64_t *ret_size, struct error *e)
{
    uint64_t stored = 0;
    TRY(identify(f, &stored, e));
    if (is_known(f)) {
        TRY(f->ops->size(f->raw, &stored, e));
    }
    *ret_size = plain_size(f, stored);
    return 0;
}

/* Truncation keeps the header of an encrypted file, and the first bytes of an unencrypted WAL, because other
 * open handles rely on the file staying encrypted or unencrypted. Other unencrypted files may become empty,
 * because no second handle uses them at that time. */
int block_file_truncation(struct block_file *f, uint64_t size, uint64_t *ret_stored, struct error *e)
{
    uint64_t stored = 0;
    TRY(size > 0 ? prepare_write(f, e) : identify(f, &stored, e));
    if (f->xts != NULL) {
        *ret_stored = f->header_bytes + block_layout_stored_size(f->shape, size);
    } else if (f->plain && f->shape == FILE_WAL && size < PLAIN_WAL_KEPT) {
        *ret_stored = PLAIN_WAL_KEPT;
    } else {
        *ret_stored = size;
        f->plain = size > 0;
    }
    return 0;
}

/* ---- byte ranges of single reads and writes on the underlying file ---- */

struct span {
    uint64_t offset, end; /* start and end of a read or write in the plaintext */
    uint64_t from, to;    /* start and end of the ciphertext on disk, counted from the header's end */
};

/* The plaintext bytes of a read or write that lie in one data unit of AES-XTS. */
struct part {
    uint64_t tweak;
    size_t skip, n; /* offset and length of the accessed bytes within one AES-XTS data unit */
    /* Start and end of the accessed bytes within one AES-XTS data unit, rounded outwards to cipher blocks. */
    size_t first, last;
    uint8_t *stored; /* points to the first accessed cipher block in the ciphertext buffer */
};

/* Sets the byte range S to as many of the N bytes at OFFSET as fit into one read or write on the underlying
 * file, and makes the ciphertext buffer large enough for them. */
static int begin_span(struct block_file *f, uint64_t offset, size_t n, struct span *s, struct error *e)
{
    struct block_unit unit = block_layout_unit(f->shape, offset);

    s->offset = offset;
    s->end = n <= SPAN_BYTES ? offset + n : block_layout_unit(f->shape, offset + SPAN_BYTES).plain_at;
    s->from = unit.stored_at + xts_floor(offset - unit.plain_at);
    s->to = block_layout_stored_size(f->shape, s->end);
    size_t bytes = (size_t)(s->to - s->from);
    if (bytes > f->buffer_bytes) {
        free(f->buffer);
        f->buffer = malloc(bytes);
        f->buffer_bytes = f->buffer != NULL ? bytes : 0;
    }
    return f->buffer != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for %zu encrypted bytes", bytes);
}

static struct part part_at(const struct block_file *f, const struct span *s, uint64_t offset)
{
    struct block_unit unit = block_layout_unit(f->shape, offset);
    struct part part = {.tweak = unit.tweak, .skip = (size_t)(offset - unit.plain_at)};

    part.n = (size_t)MIN(unit.plain_bytes - part.skip, s->end - offset);
    part.first = (size_t)xts_floor(part.skip);
    part.last = (size_t)xts_ceiling(part.skip + part.n);
    part.stored = f->buffer + (unit.stored_at + part.first - s->from);
    return part;
}

/* ---- reading ---- */

static int decrypt_part(struct block_file *f, const struct part *part, uint8_t *p, struct error *e)
{
    uint8_t stored[ENV_BLOCK], plain[ENV_BLOCK];

    if (part->n == part->last) {
        return xts_decrypt(f->xts, part->tweak, part->stored, part->n, p, e);
    }
    memset(stored, 0, part->first);
    memcpy(stored + part->first, part->stored, part->last - part->first);
    TRY(xts_decrypt(f->xts, part->tweak, stored, part->last, plain, e));
    memcpy(p, plain + part->skip, part->n);
    return 0;
}

/* Reads the byte range S of the file, and decrypts it into P. Shortens S if the file ends within it. */
static int read_span(struct block_file *f, struct span *s, uint8_t *p, struct error *e)
{
    size_t got = 0;
    int rv = f->ops->read(f->raw, f->header_bytes + s->from, f->buffer, (size_t)(s->to - s->from), &got, e);
    uint64_t size = block_layout_plain_size(f->shape, s->from + got);

    if (size < s->end) {
        s->end = size > s->offset ? size : s->offset;
    }
    for (uint64_t at = s->offset; rv == 0 && at < s->end;) {
        struct part part = part_at(f, s, at);

        rv = decrypt_part(f, &part, p + (at - s->offset), e);
        at += part.n;
    }
    return rv;
}

static int read_encrypted(struct block_file *f, uint64_t offset, uint8_t *p, size_t n, size_t *ret_n,
                          struct error *e)
{
    size_t done = 0;

    for (bool more = n > 0; more;) {
        struct span s;

        TRY(begin_span(f, offset + done, n - done, &s, e));
        uint64_t wanted = s.end;
        TRY(read_span(f, &s, p + done, e));
        done = (size_t)(s.end - offset);
        more = s.end == wanted && done < n;
    }
    *ret_n = done;
    return 0;
}

int block_file_read(struct block_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e)
{
    uint64_t stored = 0;
    TRY(identify(f, &stored, e));
    if (is_known(f)) {
        return f->plain ? f->ops->read(f->raw, offset, p, n, ret_n, e)
                        : read_encrypted(f, offset, p, n, ret_n, e);
    }
    uint64_t size = plain_size(f, stored);
    *ret_n = offset < size ? (size_t)MIN(n, size - offset) : 0;
    memset(p, UNREADABLE_BYTE, *ret_n);
    return 0;
}

/* ---- writing ---- */

/* The existing bytes that share a cipher block (XTS_BYTES) with the first or the last byte of a write. */
struct edges {
    uint8_t before[XTS_BYTES], after[XTS_BYTES];
    uint64_t end; /* the plaintext offset at which the write ends */
};

static int read_edges(struct block_file *f, uint64_t offset, uint64_t end, struct edges *edges,
                      struct error *e)
{
    struct block_unit last = block_layout_unit(f->shape, end - 1);
    size_t before = (size_t)(offset - block_layout_unit(f->shape, offset).plain_at) % XTS_BYTES;
    size_t used = (size_t)(end - last.plain_at), n;
    size_t after = (size_t)MIN(xts_ceiling(used), last.plain_bytes) - used;

    *edges = (struct edges){.end = end};
    TRY(read_encrypted(f, offset - before, edges->before, before, &n, e));
    return read_encrypted(f, end, edges->after, after, &n, e);
}

/* Encrypts PART, the portion of a write that lies in one AES-XTS data unit; P has the new bytes. BEFORE and
 * AFTER have the existing plaintext that completes the first and the last cipher block. AFTER is NULL unless
 * PART is the end of the write. */
static int encrypt_part(struct block_file *f, const struct part *part, const uint8_t *p,
                        const uint8_t *before, const uint8_t *after, struct error *e)
{
    uint8_t stored[ENV_BLOCK], plain[ENV_BLOCK];
    size_t end = part->skip + part->n;

    if (part->n == part->last) {
        return xts_encrypt(f->xts, part->tweak, p, part->n, part->stored, e);
    }
    memset(plain, 0, part->last);
    memcpy(plain + part->first, before, part->skip - part->first);
    memcpy(plain + part->skip, p, part->n);
    if (after != NULL) {
        memcpy(plain + end, after, part->last - end);
    }
    TRY(xts_encrypt(f->xts, part->tweak, plain, part->last, stored, e));
    memcpy(part->stored, stored + part->first, part->last - part->first);
    return 0;
}

/* A file with the layout FILE_LOOSE ends with padding zeros (block_layout.h). Adds them to the write S if
 * that write makes the file grow. */
static int end_loose_span(struct block_file *f, struct span *s, struct error *e)
{
    uint64_t encrypted = xts_ceiling(s->end), stored = 0;
    int rv = f->ops->size(f->raw, &stored, e);

    if (stored < f->header_bytes + s->to) {
        memset(f->buffer + (encrypted - s->from), 0, (size_t)(s->to - encrypted));
    } else {
        s->to = encrypted;
    }
    return rv;
}

static int write_span(struct block_file *f, struct span *s, const uint8_t *p, const struct edges *edges,
                      struct error *e)
{
    if (f->shape == FILE_LOOSE) {
        TRY(end_loose_span(f, s, e));
    }
    for (uint64_t at = s->offset; at < s->end;) {
        struct part part = part_at(f, s, at);
        const uint8_t *after = at + part.n == edges->end ? edges->after : NULL;

        TRY(encrypt_part(f, &part, p + (at - s->offset), edges->before, after, e));
        at += part.n;
    }
    return f->ops->write(f->raw, f->header_bytes + s->from, f->buffer, (size_t)(s->to - s->from), e);
}

int block_file_write(struct block_file *f, uint64_t offset, const void *p, size_t n, struct error *e)
{
    struct edges edges;

    if (n == 0) {
        return 0;
    }
    TRY(prepare_write(f, e));
    if (f->plain) {
        return f->ops->write(f->raw, offset, p, n, e);
    }
    TRY(read_edges(f, offset, offset + n, &edges, e));
    for (size_t done = 0; done < n;) {
        struct span s;

        TRY(begin_span(f, offset + done, n - done, &s, e));
        TRY(write_span(f, &s, (const uint8_t *)p + done, &edges, e));
        done = (size_t)(s.end - offset);
    }
    return 0;
}

int block_file_encrypt(struct block_file *f, uint64_t offset, const void *p, size_t n, void **ret_bytes,
                       uint64_t *ret_offset, struct error *e)
{
    void *bytes = NULL;
    int rv = 0;

    assert(offset % ENV_BLOCK == 0 && n % ENV_BLOCK == 0);
    TRY(prepare_write(f, e));
    if (!f->plain && posix_memalign(&bytes, ENV_BLOCK, n) != 0) {
        return error_set(e, Q_NOMEM, "out of memory for %zu encrypted bytes", n);
    }
    for (size_t at = 0; rv == 0 && bytes != NULL && at < n; at += ENV_BLOCK) {
        rv = xts_encrypt(f->xts, block_layout_unit(FILE_BLOCKS, offset + at).tweak, (const uint8_t *)p + at,
                         ENV_BLOCK, (uint8_t *)bytes + at, e);
    }
    if (rv != 0) {
        free(bytes);
        return rv;
    }
    *ret_bytes = bytes;
    *ret_offset = f->plain ? offset : f->header_bytes + offset;
    return 0;
}
