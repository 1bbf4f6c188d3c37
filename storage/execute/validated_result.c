#include "storage/execute/validated_result.h"

#include <xxhash.h>

enum { ITEM_HEADER_BYTES = 9 }; /* of a result's item: its kind, and the time that it took */

uint64_t validated_result_hash(const uint8_t seed[COMMAND_SEED_BYTES], uint32_t number,
                               const struct outcome *outcome)
{
    uint64_t key = XXH3_64bits_withSeed(seed, COMMAND_SEED_BYTES, number);
    struct cursor rows = outcome->items;

    if (outcome->end != OUTCOME_DONE || cursor_left(&rows) == 0) {
        return key ^ outcome->code;
    }
    cursor_bytes(&rows, ITEM_HEADER_BYTES);
    return XXH3_64bits_withSeed(rows.p, cursor_left(&rows), key);
}
