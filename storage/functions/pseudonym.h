/* pseudonym: the text that pseudonym() makes of a keyed hash. */
#ifndef QUORATE_STORAGE_FUNCTIONS_PSEUDONYM_H
#define QUORATE_STORAGE_FUNCTIONS_PSEUDONYM_H

#include <string.h>

#include "base/hex.h"

#define PSEUDONYM_PREFIX "anon_"

enum {
    PSEUDONYM_HASH_BYTES = 12,
    PSEUDONYM_LENGTH = (int)sizeof PSEUDONYM_PREFIX - 1 + 2 * PSEUDONYM_HASH_BYTES
};

static inline void pseudonym_format(const uint8_t *hash, char ret_text[static PSEUDONYM_LENGTH + 1])
{
    hex_text(hash, PSEUDONYM_HASH_BYTES, stpcpy(ret_text, PSEUDONYM_PREFIX));
}

#endif
