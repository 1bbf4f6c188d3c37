/* xts: AES-256-XTS with one key. Data is encrypted in numbered units, like disk sectors; the number is the
 * XTS tweak. A unit consists of whole blocks of XTS_BYTES, which are encrypted independently. So a torn write
 * does the same damage as without encryption, and the beginning of a unit can be encrypted alone.
 *
 * Errors: Q_NOMEM. Threads: any thread, one at a time for each object. */
#ifndef QUORATE_ENV_CRYPT_XTS_H
#define QUORATE_ENV_CRYPT_XTS_H

#include "env/crypt/file_header.h"

enum { XTS_BYTES = 16 };

struct xts;

[[nodiscard]] int xts_new(const struct file_key *key, struct xts **ret_xts, struct error *e);
/* Frees X, which may be NULL. */
void xts_free(struct xts *x);

/* Encrypts the first N bytes of the AES-XTS data unit with the number TWEAK. Input and output must not
 * overlap. */
[[nodiscard]] int xts_encrypt(struct xts *x, uint64_t tweak, const uint8_t *plain, size_t n,
                              uint8_t *ret_stored, struct error *e);
/* Decrypts the first N bytes of an AES-XTS data unit. An all-zero cipher block decrypts to zeros, because it
 * is a hole in the file, or a sector that a power loss dropped. */
[[nodiscard]] int xts_decrypt(struct xts *x, uint64_t tweak, const uint8_t *stored, size_t n,
                              uint8_t *ret_plain, struct error *e);

#endif
