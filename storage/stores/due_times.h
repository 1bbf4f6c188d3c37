/* due_times: moves the due times of the stores back when the time of the log falls.
 *
 * Messages, leases and keys with a time to live have absolute times. Those that were set while the clock was
 * ahead would last for as long as the clock was wrong. They move back by the fall, and so keep the time that
 * they had left. Older ones must stay, but no row says when its time was set. So a time moves in these cases:
 *
 *   - It is near the last time before the fall. An older row has then at most lost what DUE_TIMES_NEAR_MS
 * more of the wrong clock would have taken.
 *   - It is a lease that was taken at a time that is now in the future. The number of a call has its time.
 *   - It is a message that is due soon or was due, and was put at such a time or has been delivered before.
 *
 * Longer delays and lives that were set by the wrong clock end late, which loses nothing.
 *
 * This is a part of what an entry does, so a change needs a new command version. */
#ifndef QUORATE_STORAGE_STORES_DUE_TIMES_H
#define QUORATE_STORAGE_STORES_DUE_TIMES_H

#include <sqlite3.h>

#include "base/error.h"
#include "storage/command/abilities.h"

enum {
    DUE_TIMES_FALL_MS = 10000, /* a smaller fall moves nothing */
    DUE_TIMES_NEAR_MS = 10 * 60 * 1000,
};

/* True if an entry of COMMAND_VERSION with the time NOW_MS moves due times after one with BEFORE_MS. */
static inline bool due_times_must_move(uint8_t command_version, uint64_t before_ms, uint64_t now_ms)
{
    return before_ms > now_ms && before_ms - now_ms > DUE_TIMES_FALL_MS &&
           command_version_has(command_version, ABILITY_DUE_TIMES);
}

/* Runs no trigger. The authorizer must trust the caller. Errors: SQLite's; the caller then rolls back. */
[[nodiscard]] int due_times_move(sqlite3 *db, uint64_t before_ms, uint64_t now_ms, struct error *e);

#endif
