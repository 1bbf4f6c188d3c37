/* state_sum: the checksum of quorate_state (state.h), which no digest covers. It distinguishes damage from a
 * page that another SQLite program has copied out of the WAL without its page checksum (page_check.h).
 *
 * With ABILITY_STATE_SUM, the value of the row `digest` ends with a u64, unless it is NULL. It is a chain of
 * XXH3-64, of which each is the seed of the next; the first seed is 0:
 *   1. For each row that is neither `digest` nor in 2, in the order of the keys: the key; u8 SQLite's type of
 *      the value; the value as text or blob.
 *   2. The integers index, term, time_ms, base and next_id, each as u64; 0 for a row that is not there.
 * Few entries change the rows of step 1, so the writer caches its result. A scan of the tables verifies the
 * digest itself.
 *
 * Threads: that of the connection. */
#ifndef QUORATE_STORAGE_INTEGRITY_STATE_SUM_H
#define QUORATE_STORAGE_INTEGRITY_STATE_SUM_H

#include <sqlite3.h>

#include "base/buf.h"
#include "storage/command/store_types.h"

enum { STATE_SUM_BYTES = 8 };

/* The writer's cache of the rows. Memory of the caller, zeroed at first. */
struct state_sum {
    bool known;    /* the caller clears it after a rollback, and when it writes a row of step 1 */
    uint64_t base; /* the caller sets it when it writes that row */
    /* Private. */
    uint64_t others, next_id, ids_drawn;
    sqlite3_stmt *read_next_id;
};

/* Before sqlite3_close(). */
void state_sum_close(struct state_sum *s);
/* Appends the checksum to DIGEST, the value that is about to be saved with index, term and time of STATE.
 * IDS_DRAWN is a number that changes when next_id may have changed. Errors: SQLite's. */
[[nodiscard]] int state_sum_append(struct state_sum *s, sqlite3 *db, const struct store_position *state,
                                   uint64_t ids_drawn, struct buf *digest, struct error *e);

/* Returns how many of the N bytes of the row `digest` belong to the digest, in a state of FORMAT. */
size_t state_sum_digest_bytes(int64_t format, size_t n);
/* Verifies the checksum, if the state has one; RET_HAS_SUM may be NULL. Errors: Q_CORRUPT; SQLite's. */
[[nodiscard]] int state_sum_check(sqlite3 *db, bool *ret_has_sum, struct error *e);
/* Updates the checksum to match the rows, if the state has one, in the open transaction. Errors: SQLite's;
 * Q_NOMEM. */
[[nodiscard]] int state_sum_renew(sqlite3 *db, struct error *e);

#endif
