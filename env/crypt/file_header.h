/* file_header: the first bytes of each encrypted file. They name its data key, so no separate map of files to
 * keys is needed, and hold the salt from which the file's own keys are derived.
 *
 *      0  "QRTCRYP1"
 *      8  u8 shape, 3 zero bytes
 *     12  u32 number of the data key
 *     16  salt: 32 random bytes
 *     48  check: the first 16 bytes of HMAC-SHA256(check key, bytes 0 to 47)
 *
 * HKDF-SHA256(data key, salt, "quorate file 1") gives the cipher's key (32 bytes for FILE_SEALED, else 64 for
 * AES-256-XTS), then the check key (32).
 *
 * Threads: any thread. */
#ifndef QUORATE_ENV_CRYPT_FILE_HEADER_H
#define QUORATE_ENV_CRYPT_FILE_HEADER_H

#include "base/env.h"
#include "env/crypt/primitives.h"

enum { FILE_HEADER_BYTES = 64, FILE_KEY_BYTES = 64 };

/* The layout of the bytes after the header. These numbers are stored in files. */
enum file_shape : uint32_t {
    FILE_BLOCKS = 1, /* the file is overwritten in place, in whole blocks */
    FILE_WAL,        /* the file is an SQLite WAL, and is encrypted frame by frame */
    FILE_SEALED,     /* the file is written once, and authenticated (sealed_file.h) */
    FILE_LOOSE,      /* the file is overwritten in place, at any offset and length */
};

/* A key for encrypting files. Its number is 0 if it is a random key that no keyring stores, as for a
 * temporary file. */
struct data_key {
    uint32_t number;
    uint8_t bytes[CRYPT_KEY_BYTES];
};

struct file_header {
    enum file_shape shape;
    uint32_t key_number;
};

/* The key of one file's cipher. Its owner wipes it. */
struct file_key {
    uint8_t bytes[FILE_KEY_BYTES];
};

/* True if P, the first N bytes of a file, has the magic of a header of any version. */
bool file_header_has_magic(const void *p, size_t n);
/* Parses the first N bytes of a file without a key, so the result is not authenticated. Errors: Q_CORRUPT if
 * they are not a header. */
[[nodiscard]] int file_header_decode(const void *p, size_t n, struct file_header *ret_header,
                                     struct error *e);
/* Authenticates a file's encryption header, and derives the file's own key. KEY is the data key that HEADER
 * names. HEADER must have passed file_header_decode(). Errors: Q_CORRUPT, Q_NOMEM. */
[[nodiscard]] int file_header_open(const uint8_t header[FILE_HEADER_BYTES], const struct data_key *key,
                                   struct file_key *ret_key, struct error *e);
/* True if HEADER was made with KEY and is intact, except perhaps for its key number. */
bool file_header_was_made_with(const uint8_t header[FILE_HEADER_BYTES], const struct data_key *key);
/* Makes the header of a new file, with a salt from ENV. Errors: Q_NOMEM. */
[[nodiscard]] int file_header_make(struct env *env, enum file_shape shape, const struct data_key *key,
                                   uint8_t ret_header[FILE_HEADER_BYTES], struct file_key *ret_key,
                                   struct error *e);

#endif
