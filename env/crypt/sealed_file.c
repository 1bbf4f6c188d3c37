#include "env/crypt/sealed_file.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"

enum {
    STORED_PIECE_BYTES = SEALED_PIECE_BYTES + GCM_TAG_BYTES,
    /* One read of the underlying file fetches at most this many encrypted 4 KiB pieces. */
    PIECES_AT_ONCE = 64,
};

struct sealed_file {
    struct env *below;
    struct env_file *file;
    struct gcm *gcm;
    enum { SEALED_NEW, SEALED_WRITE_FAILED, SEALED_COMPLETE } state;
    uint64_t size; /* size of the file's plaintext in bytes */
    uint8_t header[FILE_HEADER_BYTES];
    char label[SEALED_LABEL_MAX];
};

static uint64_t count_pieces(uint64_t size)
{
    return size == 0 ? 1 : (size - 1) / SEALED_PIECE_BYTES + 1;
}

/* Returns the AES-GCM parameters for the file's 4 KiB piece number PIECE. The result points to NONCE, which
 * this function fills. */
static struct gcm_message describe_piece(const struct sealed_file *s, uint64_t piece,
                                         uint8_t nonce[GCM_NONCE_BYTES])
{
    bool is_last = piece + 1 == count_pieces(s->size);

    put_le64(nonce, piece);
    put_le32(nonce + 8, is_last);
    return (struct gcm_message){
        .nonce = nonce,
        .context = s->label,
        .context_len = strlen(s->label),
        .len = is_last ? (size_t)(s->size - piece * SEALED_PIECE_BYTES) : SEALED_PIECE_BYTES,
    };
}

/* ---- reading ---- */

/* Reads COUNT encrypted 4 KiB pieces of the file, from number FIRST on, into STORED. They must exist. */
static int fetch_pieces(struct sealed_file *s, uint64_t first, size_t count, uint8_t *stored, struct error *e)
{
    uint64_t from = first * STORED_PIECE_BYTES;
    uint64_t left = s->size + count_pieces(s->size) * GCM_TAG_BYTES - from;
    size_t wanted = left < count * STORED_PIECE_BYTES ? (size_t)left : count * STORED_PIECE_BYTES, n = 0;
    TRY(env_read(s->below, s->file, FILE_HEADER_BYTES + from, stored, wanted, &n, e));
    if (n < wanted) {
        return error_set(e, Q_CORRUPT, "the encrypted file was cut off while it was read");
    }
    return 0;
}

static int open_piece(struct sealed_file *s, uint64_t piece, const uint8_t *stored,
                      uint8_t ret_plain[SEALED_PIECE_BYTES], struct error *e)
{
    uint8_t nonce[GCM_NONCE_BYTES];
    struct gcm_message message = describe_piece(s, piece, nonce);
    int rv = gcm_open(s->gcm, &message, stored, ret_plain, e);

    return rv != Q_CORRUPT ? rv
                           : error_set(e, Q_CORRUPT,
                                       "the encrypted bytes at offset %" PRIu64
                                       " fail their authentication: the file is damaged, cut off or renamed",
                                       FILE_HEADER_BYTES + piece * STORED_PIECE_BYTES);
}

/* Reads and decrypts N bytes at OFFSET. They must lie within the file, and N must not be 0. */
static int read_pieces(struct sealed_file *s, uint64_t offset, uint8_t *to, size_t n, struct error *e)
{
    uint64_t first = offset / SEALED_PIECE_BYTES;
    size_t count = (size_t)((offset + n - 1) / SEALED_PIECE_BYTES - first + 1);
    size_t room = count < PIECES_AT_ONCE ? count : PIECES_AT_ONCE, skip = offset % SEALED_PIECE_BYTES;
    uint8_t plain[SEALED_PIECE_BYTES], *stored = malloc(room * STORED_PIECE_BYTES);
    int rv = 0;

    if (stored == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for an encrypted file");
    }
    for (size_t i = 0; rv == 0 && i < count; i++) {
        size_t part = n < SEALED_PIECE_BYTES - skip ? n : SEALED_PIECE_BYTES - skip;

        if (i % room == 0) {
            rv = fetch_pieces(s, first + i, count - i < room ? count - i : room, stored, e);
        }
        if (rv == 0) {
            rv = open_piece(s, first + i, stored + i % room * STORED_PIECE_BYTES, plain, e);
        }
        if (rv == 0) {
            memcpy(to, plain + skip, part);
            to += part;
            n -= part;
            skip = 0;
        }
    }
    free(stored);
    return rv;
}

uint64_t sealed_file_size(const struct sealed_file *s)
{
    return s->state == SEALED_COMPLETE ? s->size : 0;
}

int sealed_file_read(struct sealed_file *s, uint64_t offset, void *p, size_t n, size_t *ret_n,
                     struct error *e)
{
    uint64_t size = sealed_file_size(s), left = offset < size ? size - offset : 0;
    size_t wanted = n < left ? n : (size_t)left;
    if (wanted > 0) {
        TRY(read_pieces(s, offset, p, wanted, e));
    }
    *ret_n = wanted;
    return 0;
}

/* ---- writing ---- */

int sealed_file_write(struct sealed_file *s, uint64_t offset, const void *p, size_t n, struct error *e)
{
    if (s->state != SEALED_NEW || offset != 0) {
        return error_set(e, Q_INVALID, "a sealed file takes one write, at offset 0");
    }
    size_t pieces = (size_t)count_pieces(n), bytes = FILE_HEADER_BYTES + n + pieces * GCM_TAG_BYTES;
    uint8_t *stored = malloc(bytes);
    const uint8_t *plain = n > 0 ? p : (const uint8_t *)"";
    int rv = 0;

    s->state = SEALED_WRITE_FAILED;
    if (stored == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for an encrypted file of %zu bytes", bytes);
    }
    s->size = n;
    memcpy(stored, s->header, FILE_HEADER_BYTES);
    for (size_t i = 0; rv == 0 && i < pieces; i++) {
        uint8_t nonce[GCM_NONCE_BYTES];
        struct gcm_message message = describe_piece(s, i, nonce);

        rv = gcm_seal(s->gcm, &message, plain + i * SEALED_PIECE_BYTES,
                      stored + FILE_HEADER_BYTES + i * STORED_PIECE_BYTES, e);
    }
    if (rv == 0) {
        rv = env_write(s->below, s->file, 0, stored, bytes, e);
    }
    free(stored);
    if (rv == 0) {
        s->state = SEALED_COMPLETE;
    }
    return rv;
}

int sealed_file_sync(struct sealed_file *s, struct error *e)
{
    TRY(s->state == SEALED_COMPLETE ? 0 : sealed_file_write(s, 0, NULL, 0, e));
    return env_sync(s->below, s->file, e);
}

/* ---- opening ---- */

static int check_header(struct sealed_file *s, const struct data_key *key, struct file_key *ret_key,
                        struct error *e)
{
    struct file_header header;
    size_t n = 0;

    TRY(env_read(s->below, s->file, 0, s->header, sizeof s->header, &n, e));
    TRY(file_header_decode(s->header, n, &header, e));
    if (header.shape != FILE_SEALED) {
        return error_set(e, Q_CORRUPT, "the encrypted file has shape %d instead of %d", header.shape,
                         FILE_SEALED);
    }
    return file_header_open(s->header, key, ret_key, e);
}

static int check_size(struct sealed_file *s, struct error *e)
{
    uint8_t stored[STORED_PIECE_BYTES], plain[SEALED_PIECE_BYTES];
    uint64_t bytes = 0;
    TRY(env_size(s->below, s->file, &bytes, e));
    uint64_t body = bytes > FILE_HEADER_BYTES ? bytes - FILE_HEADER_BYTES : 0;
    uint64_t last = body > 0 ? (body - 1) / STORED_PIECE_BYTES : 0;
    /* The file's last encrypted piece must have a whole GCM tag and, unless it is the only piece, some
     * content. */
    if (body - last * STORED_PIECE_BYTES < GCM_TAG_BYTES + (last > 0 ? 1u : 0u)) {
        return error_set(e, Q_CORRUPT, "the encrypted file is cut off after %" PRIu64 " bytes", bytes);
    }
    s->size = body - (last + 1) * GCM_TAG_BYTES;
    s->state = SEALED_COMPLETE;
    TRY(fetch_pieces(s, last, 1, stored, e));
    return open_piece(s, last, stored, plain, e);
}

static int sealed_file_new(struct env *below, struct env_file *file, const struct data_key *key,
                           const char *label, bool creates, struct sealed_file **ret_sealed, struct error *e)
{
    size_t label_len = strlen(label);

    if (label_len >= SEALED_LABEL_MAX) {
        return error_set(e, Q_TOO_BIG, "the name %s is longer than %d bytes", label, SEALED_LABEL_MAX - 1);
    }
    struct sealed_file *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for an encrypted file");
    }
    s->below = below;
    s->file = file;
    memcpy(s->label, label, label_len + 1);
    struct file_key file_key;
    int rv = creates ? file_header_make(below, FILE_SEALED, key, s->header, &file_key, e)
                     : check_header(s, key, &file_key, e);
    if (rv == 0) {
        rv = gcm_new(file_key.bytes, &s->gcm, e);
    }
    explicit_bzero(&file_key, sizeof file_key);
    if (rv == 0 && !creates) {
        rv = check_size(s, e);
    }
    if (rv != 0) {
        sealed_file_free(s);
        return rv;
    }
    *ret_sealed = s;
    return 0;
}

int sealed_file_create(struct env *below, struct env_file *file, const struct data_key *key,
                       const char *label, struct sealed_file **ret_sealed, struct error *e)
{
    return sealed_file_new(below, file, key, label, true, ret_sealed, e);
}

int sealed_file_open(struct env *below, struct env_file *file, const struct data_key *key, const char *label,
                     struct sealed_file **ret_sealed, struct error *e)
{
    return sealed_file_new(below, file, key, label, false, ret_sealed, e);
}

void sealed_file_free(struct sealed_file *s)
{
    if (s != NULL) {
        gcm_free(s->gcm);
        free(s);
    }
}
