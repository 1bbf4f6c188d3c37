/* block_header: the first two blocks of an encrypted file that changes in place.
 *
 *        0  file_header.h, then zeros
 *     4096  the same again: one damaged block does not lose the file
 *     8188  u32 CRC32C of all before it. Only releases without encryption check it: they take the header of
 *           the node's file `meta` for intact data in a newer format, and refuse the directory
 *
 * A WAL begins with 32 bytes that make SQLite refuse it (wal_header_put_unknown()), and the first copy
 * follows them. Releases up to 0.6.0 have that copy at 0: they use the second one, and repair the first.
 *
 * Threads: any thread. */
#ifndef QUORATE_ENV_CRYPT_BLOCK_HEADER_H
#define QUORATE_ENV_CRYPT_BLOCK_HEADER_H

#include "env/crypt/keyring.h"

enum { BLOCK_HEADER_BYTES = 2 * ENV_BLOCK };

/* The kind of a file, as its first bytes show it. */
enum file_kind {
    FILE_EMPTY,
    FILE_PLAIN, /* the file has no encryption header */
    FILE_ENCRYPTED,
    FILE_DAMAGED, /* neither copy of the file's encryption header is intact */
    FILE_FOREIGN, /* the file's two header copies agree, but no key of the keyring fits them */
};

struct file_identity {
    enum file_kind kind;
    struct file_header header; /* the parsed header; valid only for FILE_ENCRYPTED */
};

/* Makes a new header, with the newest key of RING. RET_KEY gets the key for the file's content; the caller
 * wipes it. Errors: Q_NOMEM. */
[[nodiscard]] int block_header_make(struct env *env, struct keyring *ring, enum file_shape shape,
                                    uint8_t ret_header[BLOCK_HEADER_BYTES], struct file_key *ret_key,
                                    struct error *e);

struct block_header_reading {
    struct file_identity identity;
    struct file_key key; /* the file's key, which the caller wipes; valid only for FILE_ENCRYPTED */
    /* True if the header was damaged or had an earlier layout, and was repaired in the caller's buffer. */
    bool repaired;
};
/* Finds out whether and with which key a file is encrypted. The caller passes the file's first N bytes in
 * BYTES, padded with zeros. For a write-once file (FILE_SEALED), N is at most FILE_HEADER_BYTES. RING may be
 * NULL. Errors: Q_NOMEM. */
[[nodiscard]] int block_header_read(struct keyring *ring, uint8_t bytes[BLOCK_HEADER_BYTES], size_t n,
                                    struct block_header_reading *ret_reading, struct error *e);

#endif
