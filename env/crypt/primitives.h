/* primitives: the functions of libcrypto that the formats of env/crypt/ are made of, and memory for keys.
 *
 * Errors: Q_NOMEM if libcrypto fails, since each of its calls allocates memory. Threads: any thread. */
#ifndef QUORATE_ENV_CRYPT_PRIMITIVES_H
#define QUORATE_ENV_CRYPT_PRIMITIVES_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

enum { CRYPT_KEY_BYTES = 32, CRYPT_HASH_BYTES = 32, GCM_NONCE_BYTES = 12, GCM_TAG_BYTES = 16 };

/* Allocates N zeroed bytes, in whole pages, that stay out of core dumps, and out of swap as far as
 * RLIMIT_MEMLOCK allows. Returns NULL if out of memory. */
void *key_memory_new(size_t n);
/* Wipes and frees the N bytes at P, which may be NULL. */
void key_memory_free(void *p, size_t n);

[[nodiscard]] int crypt_sha256(const void *p, size_t n, uint8_t ret_hash[CRYPT_HASH_BYTES], struct error *e);
[[nodiscard]] int crypt_hmac(const uint8_t key[CRYPT_KEY_BYTES], const void *p, size_t n,
                             uint8_t ret_hash[CRYPT_HASH_BYTES], struct error *e);
/* Derives N bytes with HKDF-SHA256 (RFC 5869). SALT has CRYPT_KEY_BYTES; NULL means zeros. */
[[nodiscard]] int crypt_derive(const uint8_t key[CRYPT_KEY_BYTES], const uint8_t *salt, const char *info,
                               void *ret_bytes, size_t n, struct error *e);

/* AES-256-GCM with one key. One thread at a time for each object. */
struct gcm;
[[nodiscard]] int gcm_new(const uint8_t key[CRYPT_KEY_BYTES], struct gcm **ret_gcm, struct error *e);
/* Frees G, which may be NULL. */
void gcm_free(struct gcm *g);

struct gcm_message {
    const uint8_t *nonce; /* a nonce of GCM_NONCE_BYTES, never used twice with one key */
    const void *context;  /* additional data that is authenticated, but not encrypted or stored */
    size_t context_len;
    size_t len; /* plaintext length in bytes; the encrypted message is longer by the GCM tag */
};
[[nodiscard]] int gcm_seal(struct gcm *g, const struct gcm_message *m, const void *plain, uint8_t *ret_sealed,
                           struct error *e);
/* Decrypts and authenticates SEALED. Errors: Q_CORRUPT if the GCM tag is wrong; RET_PLAIN is then zeros. */
[[nodiscard]] int gcm_open(struct gcm *g, const struct gcm_message *m, const uint8_t *sealed, void *ret_plain,
                           struct error *e);

#endif
