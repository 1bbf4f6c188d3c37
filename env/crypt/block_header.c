#include "env/crypt/block_header.h"

#include <string.h>

#include "base/buf.h"
#include "base/crc32c.h"
#include "storage/sqlite/wal_chain.h"

enum { SUM_AT = BLOCK_HEADER_BYTES - 4 };

static void lay_out(enum file_shape shape, const uint8_t header[FILE_HEADER_BYTES],
                    uint8_t ret_bytes[BLOCK_HEADER_BYTES])
{
    memset(ret_bytes, 0, BLOCK_HEADER_BYTES);
    if (shape == FILE_WAL) {
        wal_header_put_unknown(ret_bytes);
    }
    memcpy(ret_bytes + (shape == FILE_WAL ? WAL_HEADER_BYTES : 0), header, FILE_HEADER_BYTES);
    memcpy(ret_bytes + ENV_BLOCK, header, FILE_HEADER_BYTES);
    put_le32(ret_bytes + SUM_AT, crc32c(0, ret_bytes, SUM_AT));
}

static const uint8_t *first_copy(const uint8_t bytes[BLOCK_HEADER_BYTES])
{
    uint8_t unknown[WAL_HEADER_BYTES];

    wal_header_put_unknown(unknown);
    return memcmp(bytes, unknown, sizeof unknown) == 0 ? bytes + sizeof unknown : bytes;
}

int block_header_make(struct env *env, struct keyring *ring, enum file_shape shape,
                      uint8_t ret_header[BLOCK_HEADER_BYTES], struct file_key *ret_key, struct error *e)
{
    uint8_t header[FILE_HEADER_BYTES];
    struct data_key key;

    keyring_newest(ring, &key);
    int rv = file_header_make(env, shape, &key, header, ret_key, e);
    explicit_bzero(&key, sizeof key);
    if (rv == 0) {
        lay_out(shape, header, ret_header);
    }
    return rv;
}

/* Checks one copy of the header, and derives the file's key from it. Errors: Q_CORRUPT, Q_NOMEM. */
static int open_copy(struct keyring *ring, const uint8_t *copy, struct block_header_reading *r,
                     struct error *e)
{
    struct data_key key;
    int rv = file_header_decode(copy, FILE_HEADER_BYTES, &r->identity.header, e);

    if (rv != 0 || ring == NULL || !keyring_find(ring, r->identity.header.key_number, &key)) {
        return Q_CORRUPT;
    }
    rv = file_header_open(copy, &key, &r->key, e);
    explicit_bzero(&key, sizeof key);
    return rv;
}

static bool repair(uint8_t bytes[BLOCK_HEADER_BYTES], enum file_shape shape, const uint8_t *intact)
{
    uint8_t right[BLOCK_HEADER_BYTES];

    lay_out(shape, intact, right);
    bool differs = memcmp(bytes, right, sizeof right) != 0;
    memcpy(bytes, right, sizeof right);
    return differs;
}

/* Classifies a file whose header no key opens: empty, unencrypted, encrypted with an unknown key, or
 * damaged. */
static enum file_kind kind_without_key(const uint8_t *bytes, size_t n)
{
    const uint8_t *first = first_copy(bytes);

    if (!file_header_has_magic(first, n) && !file_header_has_magic(bytes + ENV_BLOCK, ENV_BLOCK)) {
        return n == 0 ? FILE_EMPTY : FILE_PLAIN;
    }
    return memcmp(first, bytes + ENV_BLOCK, FILE_HEADER_BYTES) == 0 ? FILE_FOREIGN : FILE_DAMAGED;
}

int block_header_read(struct keyring *ring, uint8_t bytes[BLOCK_HEADER_BYTES], size_t n,
                      struct block_header_reading *ret_reading, struct error *e)
{
    const uint8_t *copies[] = {first_copy(bytes), bytes + ENV_BLOCK};

    *ret_reading = (struct block_header_reading){.repaired = false};
    for (size_t i = 0; i < sizeof copies / sizeof copies[0]; i++) {
        int rv = open_copy(ring, copies[i], ret_reading, NULL);

        if (rv == 0) {
            ret_reading->identity.kind = FILE_ENCRYPTED;
            ret_reading->repaired = repair(bytes, ret_reading->identity.header.shape, copies[i]);
            return 0;
        }
        if (rv != Q_CORRUPT) {
            return error_set(e, Q_NOMEM, "out of memory for the key of a file");
        }
    }
    ret_reading->identity = (struct file_identity){.kind = kind_without_key(bytes, n)};
    return 0;
}
