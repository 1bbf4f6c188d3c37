/* history_id: identifies one unbroken sequence of log entries. A history begins when a cluster starts empty,
 * is restored or recovers. The id of the cluster cannot tell these apart, because it is made of names and
 * addresses.
 *
 * The first batch with ABILITY_HISTORY sets the id from its random seed. A history has no id before the first
 * write, or under older command versions.
 *
 * Format, as text: the id in 32 hex digits, then SINCE, BEFORE_MS, BEFORE_VERSION and BEGAN in decimal, with
 * one blank between each two.
 *
 * Threads: any thread. */
#ifndef QUORATE_STORAGE_COMMAND_HISTORY_ID_H
#define QUORATE_STORAGE_COMMAND_HISTORY_ID_H

#include <string.h>

#include "storage/command/batch.h"

enum { HISTORY_ID_BYTES = 16, HISTORY_ID_TEXT_MAX = 96 };

struct history_id {
    uint8_t bytes[HISTORY_ID_BYTES];
    uint64_t since;         /* index of the entry that set the id; 0 until an entry sets it */
    uint64_t before_ms;     /* time of the last batch before that entry; 0: there was none */
    uint8_t before_version; /* command version before that entry */
    /* True if the cluster was restored, recovered or started empty. False if it ran under command version 1
     * or 2, and got its id in an upgrade. A new cluster runs under version 0 until all members have
     * connected, so a history that comes straight from version 0 counts as begun. Without an id, only a
     * restore or a recovery sets this. */
    bool began;
};

static inline bool history_id_is_drawn(const struct history_id *h)
{
    return h->since != 0;
}

/* True if a restore or a recovery began the history. */
static inline bool history_id_is_restored(const struct history_id *h)
{
    return h->began && (!history_id_is_drawn(h) || h->before_ms != 0);
}

/* False if one has no id. */
static inline bool history_id_equal(const struct history_id *a, const struct history_id *b)
{
    return history_id_is_drawn(a) && history_id_is_drawn(b) &&
           memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

/* Gives H the id that is derived from BATCH's seed. The id does not reveal the seed. Errors: Q_NOMEM. */
[[nodiscard]] int history_id_draw(struct history_id *h, const struct batch *batch, uint64_t before_ms,
                                  uint8_t before_version, struct error *e);

/* H must have an id. */
void history_id_format(const struct history_id *h, char ret_text[HISTORY_ID_TEXT_MAX]);
/* Returns false if TEXT is not what history_id_format() writes. */
bool history_id_parse(const char *text, struct history_id *ret_history);

#endif
