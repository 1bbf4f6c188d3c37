#include "env/crypt/file_header.h"

#include <openssl/crypto.h>
#include <string.h>

#include "base/buf.h"

enum { AT_VERSION = 7, AT_SHAPE = 8, AT_KEY_NUMBER = 12, AT_SALT = 16, AT_CHECK = 48, CHECK_BYTES = 16 };

static const uint8_t header_magic[8] = {'Q', 'R', 'T', 'C', 'R', 'Y', 'P', '1'};

bool file_header_has_magic(const void *p, size_t n)
{
    return n >= sizeof header_magic && memcmp(p, header_magic, AT_VERSION) == 0;
}

int file_header_decode(const void *p, size_t n, struct file_header *ret_header, struct error *e)
{
    const uint8_t *bytes = p;

    if (!file_header_has_magic(p, n)) {
        return error_set(e, Q_CORRUPT, "the file has no encryption header: it is damaged or not encrypted");
    }
    if (n < FILE_HEADER_BYTES) {
        return error_set(e, Q_CORRUPT, "the encryption header is cut off after %zu bytes", n);
    }
    uint32_t shape = get_le32(bytes + AT_SHAPE);
    /* An unknown header version means damage, not a newer release: a release with another format also changes
     * the keyring's format, which would have been refused earlier. */
    if (bytes[AT_VERSION] != header_magic[AT_VERSION] || shape < FILE_BLOCKS || shape > FILE_LOOSE) {
        return error_set(e, Q_CORRUPT, "the encryption header is damaged: unknown version or shape");
    }
    *ret_header = (struct file_header){.shape = shape, .key_number = get_le32(bytes + AT_KEY_NUMBER)};
    return 0;
}

/* Derives the file's key, and the HMAC that the header must contain, from the first AT_CHECK bytes of
 * HEADER. */
static int derive_file_key(const uint8_t *header, const struct data_key *key, struct file_key *ret_key,
                           uint8_t ret_check[CRYPT_HASH_BYTES], struct error *e)
{
    uint8_t derived[FILE_KEY_BYTES + CRYPT_KEY_BYTES];
    size_t cipher_bytes = header[AT_SHAPE] == FILE_SEALED ? CRYPT_KEY_BYTES : FILE_KEY_BYTES;
    int rv = crypt_derive(key->bytes, header + AT_SALT, "quorate file 1", derived,
                          cipher_bytes + CRYPT_KEY_BYTES, e);

    if (rv == 0) {
        rv = crypt_hmac(derived + cipher_bytes, header, AT_CHECK, ret_check, e);
    }
    if (rv == 0) {
        memset(ret_key, 0, sizeof *ret_key);
        memcpy(ret_key->bytes, derived, cipher_bytes);
    }
    explicit_bzero(derived, sizeof derived);
    return rv;
}

int file_header_open(const uint8_t header[FILE_HEADER_BYTES], const struct data_key *key,
                     struct file_key *ret_key, struct error *e)
{
    uint8_t check[CRYPT_HASH_BYTES];
    struct file_key derived;
    int rv = derive_file_key(header, key, &derived, check, e);

    if (rv == 0 && CRYPTO_memcmp(check, header + AT_CHECK, CHECK_BYTES) != 0) {
        rv = error_set(e, Q_CORRUPT,
                       "the encryption header fails its check: the file is damaged, or belongs to another "
                       "directory");
    }
    if (rv == 0) {
        *ret_key = derived;
    }
    explicit_bzero(&derived, sizeof derived);
    return rv;
}

bool file_header_was_made_with(const uint8_t header[FILE_HEADER_BYTES], const struct data_key *key)
{
    uint8_t corrected[FILE_HEADER_BYTES];
    struct file_key file_key;

    memcpy(corrected, header, sizeof corrected);
    put_le32(corrected + AT_KEY_NUMBER, key->number);
    bool fits = file_header_open(corrected, key, &file_key, NULL) == 0;
    explicit_bzero(&file_key, sizeof file_key);
    return fits;
}

int file_header_make(struct env *env, enum file_shape shape, const struct data_key *key,
                     uint8_t ret_header[FILE_HEADER_BYTES], struct file_key *ret_key, struct error *e)
{
    uint8_t header[FILE_HEADER_BYTES] = {0}, check[CRYPT_HASH_BYTES];

    memcpy(header, header_magic, sizeof header_magic);
    put_le32(header + AT_SHAPE, shape);
    put_le32(header + AT_KEY_NUMBER, key->number);
    env_random(env, header + AT_SALT, AT_CHECK - AT_SALT);
    TRY(derive_file_key(header, key, ret_key, check, e));
    memcpy(header + AT_CHECK, check, CHECK_BYTES);
    memcpy(ret_header, header, sizeof header);
    return 0;
}
