/* idempotency: runs a write that has an idempotency key only once. The same request with the same key gets
 * the first answer again. A different request with that key is refused.
 *
 *     quorate_answers (number INTEGER PRIMARY KEY, key BLOB UNIQUE, request BLOB, made, clock, log_index,
 *                      total, answer BLOB)
 *         one row per completed write. KEY and REQUEST are as in struct command_key. MADE is the time of
 *         its entry in ms. TOTAL is the bytes of this and all earlier rows, so the first and the last row
 *         give the size. ANSWER is the result without times; NULL if longer than IDEMPOTENCY_ANSWER_MAX
 *
 * The row is written in the same transaction as the write. It is kept for at least an hour, unless the table
 * exceeds IDEMPOTENCY_ROWS_MAX or IDEMPOTENCY_BYTES_MAX; the oldest rows are deleted first. A failure is not
 * stored, so the same request may succeed later. The exception is a failed statement of a stream: its client
 * continues, so a delayed earlier attempt must not succeed.
 *
 * The time of entries jumps if a new leader has a different clock, and that must not make a retry run twice.
 * So the age of a key is measured by CLOCK, in ms. From one row to the next, CLOCK follows MADE only in steps
 * of up to IDEMPOTENCY_STEP_MS, in both directions. A longer step counts as 0. So that keys also expire when
 * writes are rare, the leader writes ticks (cluster/requests/key_clock.h). The key of a tick is all zeros,
 * and CLOCK advances by at least IDEMPOTENCY_STEP_MS from one tick to the next. A key expires when its CLOCK
 * is IDEMPOTENCY_MS plus one step behind.
 *
 * Without ABILITY_KEY_AGE, each long step forwards counts as IDEMPOTENCY_STEP_MS, and a key also expires when
 * MADE is more than IDEMPOTENCY_LONGEST_MS away. */
#ifndef QUORATE_STORAGE_EXECUTE_IDEMPOTENCY_H
#define QUORATE_STORAGE_EXECUTE_IDEMPOTENCY_H

#include "storage/execute/sql.h"

enum {
    IDEMPOTENCY_MS = 3600 * 1000,
    IDEMPOTENCY_LONGEST_MS = 24 * 3600 * 1000,
    IDEMPOTENCY_STEP_MS = 60 * 1000,
    IDEMPOTENCY_ANSWER_MAX = 16 * 1024,
    IDEMPOTENCY_ROWS_MAX = 1000000,
    IDEMPOTENCY_BYTES_MAX = 256 * 1024 * 1024,
};

/* True if the answer of COMMAND can be stored. The answer of EXPLAIN cannot, because it differs between
 * nodes. EXPLAIN CALL is allowed: its answer is empty. */
bool idempotency_can_keep(const struct command *command);

/* Belongs to the writer. The caller owns the memory, and sets W. */
struct idempotency {
    struct sql *w;
    sqlite3_stmt *statement[5]; /* private */
};

/* A zeroed struct may be closed. */
void idempotency_close(struct idempotency *i);

/* *RET_FOUND is true if a write with this key was done; RESULT then gets the answer (RESULT_REPLAY).
 * *RET_CHANGED is true if the request is the same, but the sender's permissions differ; the caller must then
 * check that the sender may see the answer. Errors: failures of this node. */
[[nodiscard]] int idempotency_find(struct idempotency *i, const struct command_key *key, struct buf *result,
                                   bool *ret_found, bool *ret_changed, struct error *e);
/* Stores RESULT under the key of COMMAND, if the command had an effect. Errors: failures of this node. */
[[nodiscard]] int idempotency_keep(struct idempotency *i, const struct command *command,
                                   const struct buf *result, struct error *e);

#endif
