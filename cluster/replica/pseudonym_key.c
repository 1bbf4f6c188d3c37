#include "cluster/replica/pseudonym_key.h"

#include <openssl/hmac.h>

#include "cluster/replica/replica_impl.h"

bool pseudonym_key_of(struct replica *r, unsigned i, struct pseudonym_key *ret_key)
{
    static const char purpose[] = "quorate pseudonym"; /* the handshake uses the secret, too */
    unsigned len;

    pthread_mutex_lock(&r->secrets_lock);
    bool has_key =
        i < r->secrets.count && HMAC(EVP_sha256(), r->secrets.secret[i].bytes, (int)r->secrets.secret[i].len,
                                     (const uint8_t *)purpose, sizeof purpose, ret_key->bytes, &len) != NULL;
    pthread_mutex_unlock(&r->secrets_lock);
    return has_key;
}

bool pseudonym_key_hash(const struct pseudonym_key *key, const void *p, size_t n,
                        uint8_t ret_hash[KEYED_HASH_BYTES])
{
    unsigned len;

    return HMAC(EVP_sha256(), key->bytes, sizeof key->bytes, p, n, ret_hash, &len) != NULL;
}
