/* blob_calls: builds the commands for the procedures of storage/stores/blob.sql, and reads their results. The
 * routes and the C library share this module. Threads: any thread. */
#ifndef QUORATE_STORES_BLOB_CALLS_H
#define QUORATE_STORES_BLOB_CALLS_H

#include <openssl/types.h>

#include "storage/command/command.h"

enum {
    BLOB_PIECE_BYTES = 256 * 1024, /* of each piece but the last one */
    BLOB_BYTES_MAX = 1024 * 1024 * 1024,
    BLOB_NAME_MAX = 1024,
    BLOB_TYPE_MAX = 200,
    BLOB_HASH_DIGITS = 64, /* a SHA-256 in hexadecimal */
};

#define BLOB_TYPE_DEFAULT "application/octet-stream"

struct blob_content {
    uint64_t number, bytes;
    char sha256[BLOB_HASH_DIGITS + 1];
};

/* Each appends a whole command. */
void blob_calls_put_add(struct buf *command, uint64_t content, uint64_t piece, struct cursor data);
/* MATCH is passed to blob.put unchanged. */
void blob_calls_put_name(struct buf *command, const char *name, const struct blob_content *content,
                         const char *type, const char *match);
void blob_calls_put_get(struct buf *command, const char *name);
/* Reads the piece that contains byte AT. */
void blob_calls_put_read(struct buf *command, uint64_t content, uint64_t at);

/* Leaves RET_ROWS at the first row of the N bytes of RESULT. Errors: those of result_open() and
 * call_sql_explain(); Q_CONFLICT also if the upload has ended; Q_NOT_FOUND also if there was never a blob. */
[[nodiscard]] int blob_calls_open(const uint8_t *result, size_t n, struct cursor *ret_rows, struct error *e);
/* Reads the row of blob.get. Returns false if there is none. */
bool blob_calls_next_content(struct cursor *rows, struct blob_content *ret_content,
                             char ret_type[BLOB_TYPE_MAX + 1]);
/* Reads the result of blob.read. RET_DATA is the rest of the piece from byte AT of the blob. It is borrowed
 * from RESULT, and not empty. Errors: those of blob_calls_open(); Q_NOT_FOUND; Q_CORRUPT the piece does not
 * match its SHA-256. */
[[nodiscard]] int blob_calls_read_piece(const uint8_t *result, size_t n, uint64_t at, struct cursor *ret_data,
                                        struct error *e);
/* Copies V to TO if it is a text that fits and has no control characters. Otherwise sets TO to "". */
void blob_calls_copy_text(char *to, size_t size, const struct value *v);

/* Finishes HASH, the SHA-256 of all bytes of CONTENT, and stores it in CONTENT. Errors: Q_NOMEM. */
[[nodiscard]] int blob_calls_end_hash(EVP_MD_CTX *hash, struct blob_content *content, struct error *e);

#endif
