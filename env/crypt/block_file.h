/* block_file: reads and writes an encrypted or plain file that is modified in place, for crypt_env and
 * crypt_vfs. block_header.h and block_layout.h describe the bytes.
 *
 * A new file is empty until its first write, which makes it encrypted or plain, depending on the keyring's
 * state. Until then each call examines the file again, so several handles (struct block_file) may have it
 * open while one writes. The header is durable before any content, except in files that are written at
 * arbitrary offsets (FILE_LOOSE).
 *
 * A file whose header is damaged, or missing where the keyring demands one, reads as UNREADABLE_BYTE, which
 * fails the checksums of the layers above. A write gives it a new header. If only one copy of the header is
 * damaged, a writable handle repairs it.
 *
 * Errors: those of the raw file; Q_NOMEM. Threads: any thread, one at a time for each handle; calls block. */
#ifndef QUORATE_ENV_CRYPT_BLOCK_FILE_H
#define QUORATE_ENV_CRYPT_BLOCK_FILE_H

#include "env/crypt/block_header.h"
#include "env/crypt/xts.h"

enum { UNREADABLE_BYTE = 0xff };

/* Callbacks that access the underlying file, without encryption. They behave like the file functions of
 * base/env.h. */
struct raw_file_ops {
    int (*size)(void *raw, uint64_t *ret_size, struct error *e);
    int (*read)(void *raw, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e);
    int (*write)(void *raw, uint64_t offset, const void *p, size_t n, struct error *e);
    int (*sync)(void *raw, struct error *e);
};

/* An open file. The owner allocates and zeroes this struct, and sets the fields from OPS to
 * STAYS_ENCRYPTED. */
struct block_file {
    const struct raw_file_ops *ops;
    void *raw;
    struct env *env; /* the source of random numbers for encrypting the file */
    struct keyring *ring;
    /* The on-disk layout to use for a new encrypted file. An existing file's header overrides it. */
    enum file_shape shape;
    bool writable;
    bool stays_encrypted; /* true to encrypt a new file even while encryption is being turned off */

    bool plain; /* This module sets the flag once it has found that the file is unencrypted. */
    /* The remaining fields are private. */
    struct xts *xts; /* the file's cipher; NULL if the file is unencrypted, or that is not known yet */
    uint64_t header_bytes;
    bool doubts_header; /* true if no content followed the header, so that its sync may have failed */
    uint8_t *buffer;    /* scratch space for the ciphertext of one read or write */
    size_t buffer_bytes;
};

/* Makes F a temporary encrypted file: it has no header, and its random key is never stored. Call it before
 * the first use of a new file that is read only through F. */
[[nodiscard]] int block_file_make_temporary(struct block_file *f, struct error *e);
/* Frees the resources of F, but does not close the raw file. F can be used again afterwards, and then reads
 * the header again. */
void block_file_close(struct block_file *f);

[[nodiscard]] int block_file_size(struct block_file *f, uint64_t *ret_size, struct error *e);
[[nodiscard]] int block_file_read(struct block_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n,
                                  struct error *e);
[[nodiscard]] int block_file_write(struct block_file *f, uint64_t offset, const void *p, size_t n,
                                   struct error *e);
/* Returns the size to which the owner must truncate the raw file, so that it holds SIZE plain bytes. */
[[nodiscard]] int block_file_truncation(struct block_file *f, uint64_t size, uint64_t *ret_stored,
                                        struct error *e);

/* Encrypts the whole blocks at P for a file with the layout FILE_BLOCKS, without writing them. The caller
 * writes *RET_BYTES, which is aligned to ENV_BLOCK, at *RET_OFFSET, and frees it. If the file is unencrypted,
 * *RET_BYTES is NULL, and the caller writes P. */
[[nodiscard]] int block_file_encrypt(struct block_file *f, uint64_t offset, const void *p, size_t n,
                                     void **ret_bytes, uint64_t *ret_offset, struct error *e);

#endif
