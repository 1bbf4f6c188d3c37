/* known_keys: fixed keys for the tests of env/crypt/. The known answers in these tests were computed from the
 * descriptions in the headers, with Python's hmac and cryptography. They change only with a new format. */
#ifndef QUORATE_TESTS_UNIT_CRYPT_KNOWN_KEYS_H
#define QUORATE_TESTS_UNIT_CRYPT_KNOWN_KEYS_H

#include "env/crypt/file_header.h"
#include "env/crypt/master_key.h"
#include "tests/unit/errors.h"

/* The bytes 0 to 31, 32 to 63, and 64 to 95. */
#define KEY_A    "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define KEY_B    "ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8="
#define KEY_C    "QEFCQ0RFRkdISUpLTE1OT1BRUlNUVVZXWFlaW1xdXl8="
#define KEY_A_ID "49c2c2b6"
#define KEY_B_ID "bf1ed0dc"
#define KEY_C_ID "85d985a7"

static inline struct master_key *known_master_key(const char *text)
{
    struct master_key *key;
    struct error e;

    must(master_key_parse(text, strlen(text), "the test's key", &key, &e), &e);
    return key;
}

/* Number 7, with the bytes 128 to 159. */
static inline struct data_key known_data_key(void)
{
    struct data_key key = {.number = 7};

    for (unsigned i = 0; i < sizeof key.bytes; i++) {
        key.bytes[i] = (uint8_t)(128 + i);
    }
    return key;
}

/* Static until the next call. */
static inline const char *hex_of(const void *p, size_t n)
{
    static char text[512];

    for (size_t i = 0; i < n; i++) {
        snprintf(text + 2 * i, sizeof text - 2 * i, "%02x", ((const uint8_t *)p)[i]);
    }
    return text;
}

#endif
