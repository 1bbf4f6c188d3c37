/* crypt_file: reads and writes the plaintext of an open file, whichever encrypted layout it has on disk.
 * Bytes that cannot be decrypted or authenticated read as UNREADABLE_BYTE, so the layers above deal with them
 * as with any other damage.
 *
 * Errors: those of the underlying I/O; Q_NOMEM; Q_INVALID for a second write to a write-once file
 * (FILE_SEALED). Threads: any thread, one at a time for each object; calls block. */
#ifndef QUORATE_ENV_CRYPT_CRYPT_FILE_H
#define QUORATE_ENV_CRYPT_CRYPT_FILE_H

#include "env/crypt/block_file.h"
#include "env/crypt/sealed_file.h"

/* An open file. The owner allocates and zeroes this struct, and sets the fields that are not private. It must
 * not move. */
struct crypt_file {
    struct env *env; /* the underlying I/O interface, which does not encrypt */
    struct env_file *below;
    struct keyring *ring;
    enum file_shape shape; /* the file's on-disk layout when encrypted; 0 if it is never encrypted */
    unsigned flags;        /* the flags with which the underlying file was opened */

    /* The remaining fields are private, but the owner may pass `blocks` to block_file_encrypt(). */
    struct block_file blocks;
    enum { CRYPT_UNKNOWN, CRYPT_PLAIN, CRYPT_BLOCKS, CRYPT_SEALED, CRYPT_UNREADABLE } kind;
    struct sealed_file *sealed;
};

[[nodiscard]] int crypt_file_init(struct crypt_file *f, struct error *e);
/* Closes F and its underlying file. */
void crypt_file_close(struct crypt_file *f);
/* Switches F to BELOW, another underlying file with the same content, and closes the old one. F must not be a
 * write-once file (FILE_SEALED). */
void crypt_file_switch(struct crypt_file *f, struct env_file *below);

[[nodiscard]] int crypt_file_size(struct crypt_file *f, uint64_t *ret_size, struct error *e);
[[nodiscard]] int crypt_file_read(struct crypt_file *f, uint64_t offset, void *p, size_t n, size_t *ret_n,
                                  struct error *e);
[[nodiscard]] int crypt_file_write(struct crypt_file *f, uint64_t offset, const void *p, size_t n,
                                   struct error *e);
[[nodiscard]] int crypt_file_sync(struct crypt_file *f, struct error *e);

#endif
