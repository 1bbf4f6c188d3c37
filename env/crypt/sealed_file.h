/* sealed_file: an encrypted file that is written once (FILE_SEALED). A reader gets the bytes that were
 * written, or Q_CORRUPT.
 *
 * The header is followed by pieces of 4080 bytes, each with a 16-byte tag (AES-256-GCM). The last piece may
 * be shorter; an empty file has one empty piece. A piece's nonce is its number (u64), then 1 for the last
 * piece, else 0 (u32). So pieces cannot be reordered or cut off, and the salt of the header keeps them from
 * fitting into another file. Each tag also covers the file's label, which is not stored: if the caller passes
 * the file's name, it detects a file that was renamed. With an empty label, a file survives any rename.
 *
 * Threads: any thread, one at a time for each object; calls block. */
#ifndef QUORATE_ENV_CRYPT_SEALED_FILE_H
#define QUORATE_ENV_CRYPT_SEALED_FILE_H

#include "env/crypt/file_header.h"

enum { SEALED_PIECE_BYTES = 4080, SEALED_LABEL_MAX = 256 };

struct sealed_file;

/* sealed_file_create() and sealed_file_open() borrow FILE, which was opened through the underlying file
 * system BELOW, until sealed_file_free(). They copy KEY and LABEL. Errors: Q_TOO_BIG if LABEL is too long;
 * Q_NOMEM. */

/* Prepares to write FILE, which must be new and empty. Nothing is written yet. */
[[nodiscard]] int sealed_file_create(struct env *below, struct env_file *file, const struct data_key *key,
                                     const char *label, struct sealed_file **ret_sealed, struct error *e);
/* Opens FILE with the KEY that its header names. Checks the header, and the last piece, which proves the
 * size. Errors: Q_CORRUPT, Q_IO, and those of sealed_file_create(). */
[[nodiscard]] int sealed_file_open(struct env *below, struct env_file *file, const struct data_key *key,
                                   const char *label, struct sealed_file **ret_sealed, struct error *e);
/* Frees S, which may be NULL, but does not close its file. */
void sealed_file_free(struct sealed_file *s);

/* The next functions access the encrypted file like the file functions of base/env.h. Sizes and offsets refer
 * to the plaintext. A read may also fail with Q_CORRUPT. */
uint64_t sealed_file_size(const struct sealed_file *s);
[[nodiscard]] int sealed_file_read(struct sealed_file *s, uint64_t offset, void *p, size_t n, size_t *ret_n,
                                   struct error *e);
/* Writes the whole content, with one write to the underlying file. Errors: Q_INVALID if OFFSET is not 0, or
 * if a write or sync came before, even one that failed: a second write would repeat nonces. */
[[nodiscard]] int sealed_file_write(struct sealed_file *s, uint64_t offset, const void *p, size_t n,
                                    struct error *e);
/* Syncs the file. A new file that was never written is first sealed with empty content. */
[[nodiscard]] int sealed_file_sync(struct sealed_file *s, struct error *e);

#endif
