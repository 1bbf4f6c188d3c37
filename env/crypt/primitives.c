#include "env/crypt/primitives.h"

#include <limits.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/kdf.h>
#include <string.h>
#include <sys/mman.h>

void *key_memory_new(size_t n)
{
    void *p = mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (p == MAP_FAILED) {
        return NULL;
    }
    /* A container may forbid madvise() and mlock(). The memory is usable without them. */
    (void)madvise(p, n, MADV_DONTDUMP);
    (void)mlock(p, n);
    return p;
}

void key_memory_free(void *p, size_t n)
{
    if (p != NULL) {
        explicit_bzero(p, n);
        munmap(p, n);
    }
}

/* Reports a failure of libcrypto in E. Clears OpenSSL's error queue, because the TLS code reads the same
 * queue. */
static int libcrypto_failed(const char *algorithm, struct error *e)
{
    ERR_clear_error();
    return error_set(e, Q_NOMEM, "libcrypto cannot compute %s: out of memory, or the algorithm is disabled",
                     algorithm);
}

int crypt_sha256(const void *p, size_t n, uint8_t ret_hash[CRYPT_HASH_BYTES], struct error *e)
{
    return EVP_Digest(p, n, ret_hash, NULL, EVP_sha256(), NULL) == 1 ? 0 : libcrypto_failed("SHA-256", e);
}

int crypt_hmac(const uint8_t key[CRYPT_KEY_BYTES], const void *p, size_t n,
               uint8_t ret_hash[CRYPT_HASH_BYTES], struct error *e)
{
    return HMAC(EVP_sha256(), key, CRYPT_KEY_BYTES, p, n, ret_hash, NULL) != NULL
               ? 0
               : libcrypto_failed("HMAC", e);
}

int crypt_derive(const uint8_t key[CRYPT_KEY_BYTES], const uint8_t *salt, const char *info, void *ret_bytes,
                 size_t n, struct error *e)
{
    static const uint8_t no_salt[CRYPT_KEY_BYTES];
    char digest[] = "SHA256";
    /* OSSL_PARAM has no const pointers; the values are only read. */
    const OSSL_PARAM params[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, (void *)(uintptr_t)key, CRYPT_KEY_BYTES),
        OSSL_PARAM_construct_octet_string(
            OSSL_KDF_PARAM_SALT, (void *)(uintptr_t)(salt != NULL ? salt : no_salt), CRYPT_KEY_BYTES),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, (void *)(uintptr_t)info, strlen(info)),
        OSSL_PARAM_construct_end(),
    };
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, "HKDF", NULL);
    EVP_KDF_CTX *ctx = kdf != NULL ? EVP_KDF_CTX_new(kdf) : NULL;
    bool done = ctx != NULL && EVP_KDF_derive(ctx, ret_bytes, n, params) == 1;

    EVP_KDF_CTX_free(ctx);
    EVP_KDF_free(kdf);
    return done ? 0 : libcrypto_failed("HKDF", e);
}

/* ---- GCM: a struct gcm is an EVP_CIPHER_CTX ---- */

int gcm_new(const uint8_t key[CRYPT_KEY_BYTES], struct gcm **ret_gcm, struct error *e)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();

    if (ctx == NULL || EVP_EncryptInit_ex(ctx, EVP_aes_256_gcm(), NULL, key, NULL) != 1) {
        EVP_CIPHER_CTX_free(ctx);
        return libcrypto_failed("AES-256-GCM", e);
    }
    *ret_gcm = (struct gcm *)ctx;
    return 0;
}

void gcm_free(struct gcm *g)
{
    EVP_CIPHER_CTX_free((EVP_CIPHER_CTX *)g);
}

/* Encrypts or decrypts a message. The caller handles the tag. */
static bool gcm_process(EVP_CIPHER_CTX *ctx, bool seals, const struct gcm_message *m, const uint8_t *from,
                        uint8_t *to)
{
    int n;

    return m->len <= INT_MAX && m->context_len <= INT_MAX &&
           EVP_CipherInit_ex(ctx, NULL, NULL, NULL, m->nonce, seals) == 1 &&
           (m->context_len == 0 || EVP_CipherUpdate(ctx, NULL, &n, m->context, (int)m->context_len) == 1) &&
           (m->len == 0 || EVP_CipherUpdate(ctx, to, &n, from, (int)m->len) == 1);
}

int gcm_seal(struct gcm *g, const struct gcm_message *m, const void *plain, uint8_t *ret_sealed,
             struct error *e)
{
    EVP_CIPHER_CTX *ctx = (EVP_CIPHER_CTX *)g;
    uint8_t *tag = ret_sealed + m->len;
    int n;
    bool done = gcm_process(ctx, true, m, plain, ret_sealed) && EVP_CipherFinal_ex(ctx, tag, &n) == 1 &&
                EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, GCM_TAG_BYTES, tag) == 1;

    return done ? 0 : libcrypto_failed("AES-256-GCM", e);
}

int gcm_open(struct gcm *g, const struct gcm_message *m, const uint8_t *sealed, void *ret_plain,
             struct error *e)
{
    EVP_CIPHER_CTX *ctx = (EVP_CIPHER_CTX *)g;
    uint8_t tag[GCM_TAG_BYTES];
    int n;

    memcpy(tag, sealed + m->len, sizeof tag);
    if (!gcm_process(ctx, false, m, sealed, ret_plain) ||
        EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, sizeof tag, tag) != 1) {
        return libcrypto_failed("AES-256-GCM", e);
    }
    if (EVP_CipherFinal_ex(ctx, tag, &n) != 1) {
        ERR_clear_error();
        explicit_bzero(ret_plain, m->len);
        return error_set(e, Q_CORRUPT, "encrypted bytes fail their authentication");
    }
    return 0;
}
