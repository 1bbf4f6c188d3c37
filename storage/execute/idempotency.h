/* idempotency: a write that has an idempotency key is done once: the same request with the same key gets the
 * first answer again, and another request with it is refused.
 *
 *     quorate_answers (number INTEGER PRIMARY KEY, key BLOB UNIQUE, request BLOB, made, clock, log_index,
 *                      total, answer BLOB)
 *         a row for each write that was done: KEY and REQUEST as in struct command_key; MADE is the time of
 *         its entry in ms; TOTAL the bytes of this row and all before it, so that the first and the last row
 *         tell the size; ANSWER its result without times, NULL if that is longer than IDEMPOTENCY_ANSWER_MAX
 *
 * The row is written in the transaction of the write itself. It is kept for an hour or more, and for less
 * only if there are more than IDEMPOTENCY_ROWS_MAX or IDEMPOTENCY_BYTES_MAX; the oldest go first. What failed
 * is not kept: the same request may succeed later. But the failed statement of a stream is kept: its client
 * goes on, and an earlier attempt that comes late must not succeed then.
 *
 * The time of entries jumps when the next leader has another clock, and a retry must not be done again for
 * that. So the age of a key is told by CLOCK, in ms, which follows MADE from one row to the next only by
 * steps of up to IDEMPOTENCY_STEP_MS, in both directions. A longer step counts for nothing. So that rare keys
 * grow old, too, the leader writes ticks (cluster/requests/key_clock.h): their key is zeros, and CLOCK goes
 * on by at least IDEMPOTENCY_STEP_MS from one to the next. A key ends when its CLOCK is IDEMPOTENCY_MS and
 * one step behind.
 *
 * Without ABILITY_KEY_AGE, each long step forwards counts as IDEMPOTENCY_STEP_MS, and a key also ends when
 * MADE is IDEMPOTENCY_LONGEST_MS away. */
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

/* Whether the answer of COMMAND can be kept. That of EXPLAIN cannot: it differs from node to node. That of
 * EXPLAIN CALL is empty. */
bool idempotency_can_keep(const struct command *command);

/* The writer's. Memory of the caller, which sets W. */
struct idempotency {
    struct sql *w;
    sqlite3_stmt *statement[5]; /* private */
};

/* A zeroed struct may be closed. */
void idempotency_close(struct idempotency *i);

/* Whether a write with this key was done: then RESULT gets what the request is answered (RESULT_REPLAY).
 * ret_changed: its sender may do something else than the first one; whether it may see that answer is the
 * caller's concern. Errors: this node's. */
int idempotency_find(struct idempotency *i, const struct command_key *key, struct buf *result,
                     bool *ret_found, bool *ret_changed, struct error *e);
/* COMMAND, which has a key, gave RESULT: keeps that if something was done. Errors: this node's. */
int idempotency_keep(struct idempotency *i, const struct command *command, const struct buf *result,
                     struct error *e);

#endif
