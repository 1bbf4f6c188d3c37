#include "storage/command/history_id.h"

#include <inttypes.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_DIGITS = 2 * HISTORY_ID_BYTES };

int history_id_draw(struct history_id *h, const struct batch *batch, uint64_t before_ms,
                    uint8_t before_version, struct error *e)
{
    uint8_t hash[SHA256_DIGEST_LENGTH];

    if (SHA256(batch->seed, sizeof batch->seed, hash) == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the id of the history");
    }
    memcpy(h->bytes, hash, sizeof h->bytes);
    h->since = batch->index;
    h->before_ms = before_ms;
    h->before_version = before_version;
    h->began = h->began || !command_version_has(before_version, ABILITY_CHANGE_FEED);
    return 0;
}

void history_id_format(const struct history_id *h, char ret_text[HISTORY_ID_TEXT_MAX])
{
    for (size_t i = 0; i < HISTORY_ID_BYTES; i++) {
        snprintf(ret_text + 2 * i, 3, "%02x", h->bytes[i]);
    }
    snprintf(ret_text + ID_DIGITS, HISTORY_ID_TEXT_MAX - ID_DIGITS, " %" PRIu64 " %" PRIu64 " %u %d",
             h->since, h->before_ms, h->before_version, h->began);
}

/* The comparison at the end refuses whatever strtoull() has skipped or cut. */
bool history_id_parse(const char *text, struct history_id *ret_history)
{
    struct history_id h;
    char again[HISTORY_ID_TEXT_MAX], *end;

    if (strnlen(text, ID_DIGITS) < ID_DIGITS) {
        return false;
    }
    for (size_t i = 0; i < HISTORY_ID_BYTES; i++) {
        h.bytes[i] = (uint8_t)strtoul((const char[]){text[2 * i], text[2 * i + 1], '\0'}, NULL, 16);
    }
    h.since = strtoull(text + ID_DIGITS, &end, 10);
    h.before_ms = strtoull(end, &end, 10);
    h.before_version = (uint8_t)strtoull(end, &end, 10);
    h.began = strtoull(end, &end, 10) != 0;
    history_id_format(&h, again);
    if (!history_id_is_drawn(&h) || strcmp(text, again) != 0) {
        return false;
    }
    *ret_history = h;
    return true;
}
