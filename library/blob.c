/* The blob functions of quorate.h (storage/stores/blob.sql). Each open blob buffers one piece: the last piece
 * that was read, or the next piece to be written. */
#include <inttypes.h>
#include <openssl/evp.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/utf8.h"
#include "library/call_options.h"
#include "library/library.h"
#include "library/repeat.h"
#include "stores/blob_calls.h"

/* The states of an open blob:
 *
 *     WRITING -- the commit sends the last piece --> SENT -- the commit stores the name --> READING
 *        `-- a write fails --> BROKEN */
enum state { READING, WRITING, SENT, BROKEN };

struct quorate_blob {
    struct quorate *node; /* The blob holds a reference to the node (node_hold()). */
    struct call_limits limits;
    enum state state;
    char name[BLOB_NAME_MAX + 1], type[BLOB_TYPE_MAX + 1];
    struct blob_content content;
    struct buf piece;
    uint64_t piece_at; /* The buffered piece begins at this offset in the blob. */
    /* The running SHA-256 of the bytes written so far; NULL if the blob was opened for reading. */
    EVP_MD_CTX *hash;
};

static bool is_plain_text(const char *text, size_t max)
{
    size_t n = strlen(text);

    return n <= max && utf8_valid(text, n) && utf8_is_plain(text, n, true);
}

/* Checks the arguments, and allocates a blob. Returns NULL and sets E on error. */
static struct quorate_blob *blob_new(struct quorate *node, const struct quorate_call_options *options,
                                     const char *name, struct quorate_blob **ret_blob, struct error *e)
{
    if (ret_blob != NULL) {
        *ret_blob = NULL;
    }
    if (node == NULL || ret_blob == NULL) {
        error_set(e, Q_INVALID, "there is no node, or no place for the blob");
        return NULL;
    }
    if (name == NULL || name[0] == '\0' || !is_plain_text(name, BLOB_NAME_MAX)) {
        error_set(e, Q_INVALID, "the name of a blob has 1 to %d bytes of UTF-8, without control characters",
                  BLOB_NAME_MAX);
        return NULL;
    }
    struct quorate_blob *b = calloc(1, sizeof *b);
    if (b == NULL) {
        error_set(e, Q_NOMEM, "out of memory for a blob");
        return NULL;
    }
    node_hold(node);
    b->node = node;
    call_options_read(options, &b->limits);
    snprintf(b->name, sizeof b->name, "%s", name);
    buf_init(&b->piece, BLOB_PIECE_BYTES);
    return b;
}

void quorate_blob_close(struct quorate_blob *b)
{
    if (b != NULL) {
        EVP_MD_CTX_free(b->hash);
        buf_close(&b->piece);
        node_release(b->node);
        free(b);
    }
}

/* Stores the blob B in RET_BLOB if the error code RV is 0. Otherwise closes B and reports the error E. */
static int give_blob(struct quorate_blob *b, int rv, const struct error *e, struct quorate_blob **ret_blob,
                     struct quorate_error *error)
{
    if (rv == 0) {
        *ret_blob = b;
    } else {
        quorate_blob_close(b);
    }
    return library_report(error, rv, e);
}

/* ---- reading a blob ---- */

static int find_content(struct quorate_blob *b, enum quorate_level level, struct error *e)
{
    struct buf command = {.max = SIZE_MAX};
    struct call_result result;
    struct cursor rows;

    if ((unsigned)level > QUORATE_STRONG) {
        return error_set(e, Q_INVALID, "%d is not a read level", (int)level);
    }
    blob_calls_put_get(&command, b->name);
    int rv = repeat_command(b->node, &b->limits, &command, (enum read_level)level, &result, e);

    if (rv == 0) {
        rv = blob_calls_open(result.bytes, result.len, &rows, e);
    }
    if (rv == Q_NOT_FOUND || (rv == 0 && !blob_calls_next_content(&rows, &b->content, b->type))) {
        rv = error_set(e, Q_NOT_FOUND, "there is no blob \"%s\"", b->name);
    }
    free(result.bytes);
    return rv;
}

int quorate_blob_open(struct quorate *node, const struct quorate_call_options *options,
                      enum quorate_level level, const char *name, struct quorate_blob **ret_blob,
                      struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct error e;
    struct quorate_blob *b = blob_new(node, options, name, ret_blob, &e);

    return b != NULL ? give_blob(b, find_content(b, level, &e), &e, ret_blob, error)
                     : library_report(error, (int)e.code, &e);
}

static int read_piece_at(struct quorate_blob *b, enum read_level level, struct error *e)
{
    struct buf command = {.max = SIZE_MAX};
    struct call_result result;
    struct cursor data;

    blob_calls_put_read(&command, b->content.number, b->piece_at);
    int rv = repeat_command(b->node, &b->limits, &command, level, &result, e);

    if (rv == 0) {
        rv = blob_calls_read_piece(result.bytes, result.len, b->piece_at, &data, e);
    }
    if (rv == 0) {
        buf_put_bytes(&b->piece, data.p, cursor_left(&data));
        rv = buf_check(&b->piece, "a piece of a blob", e);
    }
    free(result.bytes);
    return rv;
}

/* Loads the piece that contains byte AT. A blob's content never changes, so a local read is correct if this
 * node has the piece. */
static int read_piece(struct quorate_blob *b, uint64_t at, struct error *e)
{
    if (at >= b->piece_at && at - b->piece_at < b->piece.len) {
        return 0;
    }
    buf_clear(&b->piece);
    b->piece_at = at - at % BLOB_PIECE_BYTES;
    int rv = read_piece_at(b, READ_NONE, e);

    if (rv == Q_NOT_FOUND) {
        rv = read_piece_at(b, READ_LINEARIZABLE, e);
    }
    if (rv == 0 && at - b->piece_at >= b->piece.len) {
        return error_set(e, Q_CORRUPT, "the piece is too short");
    }
    return rv;
}

static int read_bytes(struct quorate_blob *b, uint64_t offset, uint8_t *to, size_t len, struct error *e)
{
    while (len > 0) {
        int rv = read_piece(b, offset, e);

        if (rv != 0) {
            return error_wrap(e, "byte %" PRIu64 " of the blob", offset);
        }
        size_t skipped = (size_t)(offset - b->piece_at),
               n = b->piece.len - skipped < len ? b->piece.len - skipped : len;
        memcpy(to, b->piece.data + skipped, n);
        to += n;
        offset += n;
        len -= n;
    }
    return 0;
}

int quorate_blob_read(struct quorate_blob *b, uint64_t offset, void *bytes, size_t len, size_t *ret_len,
                      struct quorate_error *error)
{
    struct error e;

    if (ret_len != NULL) {
        *ret_len = 0;
    }
    if (b == NULL || ret_len == NULL || (bytes == NULL && len > 0)) {
        return library_report(error, error_set(&e, Q_INVALID, "there is no blob, or no place for its bytes"),
                              &e);
    }
    uint64_t left = offset < b->content.bytes ? b->content.bytes - offset : 0;
    size_t n = left < len ? (size_t)left : len;
    int rv = b->state == READING ? read_bytes(b, offset, bytes, n, &e)
                                 : error_set(&e, Q_INVALID, "a new blob can be read after its commit");

    *ret_len = rv == 0 ? n : 0;
    return library_report(error, rv, &e);
}

/* ---- writing a blob ---- */

static int begin_content(struct quorate_blob *b, const char *type, struct error *e)
{
    if (b->limits.invalid != NULL) {
        return error_set(e, Q_INVALID, "%s", b->limits.invalid);
    }
    if (type != NULL && !is_plain_text(type, BLOB_TYPE_MAX)) {
        return error_set(e, Q_INVALID,
                         "the type of a blob has at most %d bytes of UTF-8, without control characters",
                         BLOB_TYPE_MAX);
    }
    snprintf(b->type, sizeof b->type, "%s", type != NULL && type[0] != '\0' ? type : BLOB_TYPE_DEFAULT);
    b->state = WRITING;
    randombytes_buf(&b->content.number, sizeof b->content.number);
    /* Limit the content's random id to 63 bits, because SQLite's integers are signed. */
    b->content.number >>= 1;
    b->hash = EVP_MD_CTX_new();
    return b->hash != NULL && EVP_DigestInit_ex(b->hash, EVP_sha256(), NULL) == 1
               ? 0
               : error_set(e, Q_NOMEM, "out of memory for the SHA-256 of a blob");
}

int quorate_blob_create(struct quorate *node, const struct quorate_call_options *options, const char *name,
                        const char *type, struct quorate_blob **ret_blob, struct quorate_error *error)
{
    HOLD_NODE_UNTIL_RETURN(node);
    struct error e;
    struct quorate_blob *b = blob_new(node, options, name, ret_blob, &e);

    return b != NULL ? give_blob(b, begin_content(b, type, &e), &e, ret_blob, error)
                     : library_report(error, (int)e.code, &e);
}

/* Runs COMMAND, a write to the blob store, with retries, and frees the command's buffer. */
static int run_write(struct quorate_blob *b, struct buf *command, struct error *e)
{
    struct call_result result;
    struct cursor rows;
    int rv = repeat_command(b->node, &b->limits, command, READ_STRONG, &result, e);

    if (rv == 0) {
        rv = blob_calls_open(result.bytes, result.len, &rows, e);
    }
    free(result.bytes);
    return rv;
}

/* Writes the buffered piece of the blob to the cluster. An unknown outcome is reported as Q_TIMEOUT, which
 * means that nothing was done: even if the piece was stored, readers cannot see it without a commit. */
static int write_piece(struct quorate_blob *b, struct error *e)
{
    struct buf command = {.max = SIZE_MAX};

    blob_calls_put_add(&command, b->content.number, b->piece_at / BLOB_PIECE_BYTES,
                       cursor_of(b->piece.data, b->piece.len));
    if (command.failed == Q_OK) {
        /* Keep this write of one piece out of the audit log, by giving the command an empty sender name. The
         * audit log records only the whole blob. */
        command_add_sender(&command, "", 0);
    }
    int rv = run_write(b, &command, e);

    if (rv != 0) {
        return (int)(e->code = rv == Q_UNKNOWN ? Q_TIMEOUT : e->code);
    }
    b->piece_at += b->piece.len;
    buf_clear(&b->piece);
    return 0;
}

/* Buffers LEN bytes. A full piece is sent only when more bytes follow, so the commit always sends the last
 * piece. For an empty blob, that piece is empty. */
static int write_bytes(struct quorate_blob *b, const uint8_t *from, size_t len, struct error *e)
{
    if (len > BLOB_BYTES_MAX - b->content.bytes) {
        return error_set(e, Q_TOO_BIG, "a blob has at most %d bytes (1 GiB)", BLOB_BYTES_MAX);
    }
    while (len > 0) {
        int rv = b->piece.len == BLOB_PIECE_BYTES ? write_piece(b, e) : 0;
        size_t n = BLOB_PIECE_BYTES - b->piece.len < len ? BLOB_PIECE_BYTES - b->piece.len : len;

        if (rv != 0) {
            return rv;
        }
        buf_put_bytes(&b->piece, from, n);
        if (b->piece.failed != Q_OK || EVP_DigestUpdate(b->hash, from, n) != 1) {
            return error_set(e, Q_NOMEM, "out of memory for a piece of the blob");
        }
        b->content.bytes += n;
        from += n;
        len -= n;
    }
    return 0;
}

static int refuse_write(const struct quorate_blob *b, struct error *e)
{
    if (b == NULL) {
        return error_set(e, Q_INVALID, "there is no blob");
    }
    if (b->state == BROKEN) {
        return error_set(e, Q_INVALID,
                         "an earlier write of the blob has failed: close it, and create it again");
    }
    return error_set(e, Q_INVALID, "only a new blob can be written, before its commit");
}

int quorate_blob_write(struct quorate_blob *b, const void *bytes, size_t len, struct quorate_error *error)
{
    struct error e;

    if (b == NULL || b->state != WRITING) {
        return library_report(error, refuse_write(b, &e), &e);
    }
    int rv = bytes != NULL || len == 0 ? write_bytes(b, bytes, len, &e)
                                       : error_set(&e, Q_INVALID, "%zu bytes have no address", len);

    b->state = rv == 0 ? WRITING : BROKEN;
    return library_report(error, rv, &e);
}

static int end_content(struct quorate_blob *b, struct error *e)
{
    TRY(write_piece(b, e));
    int rv = blob_calls_end_hash(b->hash, &b->content, e);

    b->state = rv == 0 ? SENT : BROKEN;
    return rv;
}

/* Commits the blob: makes its name refer to the uploaded content. The command has an idempotency key, so a
 * retry returns the answer of the first attempt. */
static int put_name(struct quorate_blob *b, const char *match, struct error *e)
{
    struct buf command = {.max = SIZE_MAX};
    char key[IDEMPOTENCY_KEY_MAX];

    blob_calls_put_name(&command, b->name, &b->content, b->type, match);
    snprintf(key, sizeof key, "%" PRIu64 "%s%.*s", b->content.number, match != NULL ? " " : "",
             BLOB_HASH_DIGITS, match != NULL ? match : "");
    if (command.failed == Q_OK) {
        command_add_key(&command, "library blob", key, strlen(key), false);
    }
    int rv = run_write(b, &command, e);

    b->state = rv == 0 ? READING : SENT;
    return rv;
}

int quorate_blob_commit(struct quorate_blob *b, const char *match, struct quorate_error *error)
{
    struct error e;

    if (b == NULL || b->hash == NULL || b->state == BROKEN) {
        return library_report(error, refuse_write(b, &e), &e);
    }
    if (match != NULL && match[0] != '\0' && strcmp(match, "*") != 0 && strlen(match) != BLOB_HASH_DIGITS) {
        return library_report(
            error,
            error_set(&e, Q_INVALID, "invalid match: must be NULL, \"\", \"*\" or 64 hexadecimal digits"),
            &e);
    }
    int rv = b->state == WRITING ? end_content(b, &e) : 0;

    if (rv == 0 && b->state == SENT) {
        rv = put_name(b, match, &e);
    }
    return library_report(error, rv, &e);
}

uint64_t quorate_blob_bytes(const struct quorate_blob *b)
{
    return b != NULL ? b->content.bytes : 0;
}

const char *quorate_blob_sha256(const struct quorate_blob *b)
{
    return b != NULL ? b->content.sha256 : "";
}

const char *quorate_blob_type(const struct quorate_blob *b)
{
    return b != NULL ? b->type : "";
}
