/* budget: how many instructions of SQLite's virtual machine one command may take, so that a write that never
 * ends (WITH RECURSIVE without a limit, a cross join of large tables) fails, in the same place on every
 * replica, instead of keeping each of them busy for ever, also after a restart.
 *
 * It counts the instructions of the client's own statements, triggers and foreign key actions included. They
 * are decided by the statement, its plan (determinism_refresh()) and the content. It does not count
 * statements that SQLite runs for itself inside of them (FTS5 and R-tree read and write their shadow tables,
 * CREATE TABLE reads the schema), because those depend on what this connection happens to remember since the
 * node's start, nor does it count compiling. The leader's limit of time covers them. Nothing that is counted
 * depends on the page cache, on the file, or on whether a statement was compiled before: a client's statement
 * is compiled for each run, so its counter starts at 0.
 *
 * SQLite calls a progress handler every BUDGET_STEPS instructions of a statement, but does not identify the
 * statement. A nested statement is deeper on the C stack by a whole virtual machine, which distinguishes the
 * two. The depth of an outer statement is measured once, with a known statement. Instructions that do not
 * fill BUDGET_STEPS are added when the statement has ended, so many small statements count like one large
 * one.
 *
 * It bounds instructions, not seconds: one instruction is some 20 ns, but a function call with a value of
 * many megabytes is one instruction too, unless it calls budget_spend().
 *
 * Few instructions can write many bytes. So large rows have a weight in instructions. It counts against the
 * estimate in an entry of 0.4.0 (batch.h), but not against the operator's limit. */
#ifndef QUORATE_STORAGE_SQLITE_BUDGET_H
#define QUORATE_STORAGE_SQLITE_BUDGET_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

enum {
    BUDGET_STEPS = 4096,     /* a power of two: SQLite's own counter has 32 bits */
    BUDGET_WATCH_STEPS = 16, /* also a power of two; one instruction can allocate a value of maximum size */
};

/* Memory of the caller; private. */
struct budget {
    uint64_t max;      /* instructions of one command */
    uint64_t spent;    /* by its statements that have ended, and by functions */
    uint64_t whole;    /* by the running statement, in multiples of STEPS */
    const char *frame; /* stack address of the running step; NULL if none is running */
    size_t depth;      /* distance from FRAME to the handler, for an outer statement */
    bool exceeded;
    bool is_estimate; /* true if MAX also limits the weight of rows */
    bool weighs_rows;
    uint64_t row_bytes; /* of the texts and blobs that the command has written */
    uint64_t steps;     /* between two calls of the handler */
    bool (*ends)(void *ctx);
    void *ctx;
};

/* Takes DB's progress handler; B is kept until DB is closed. MAX is BUDGET_STEPS or more. Errors: SQLite's.
 */
[[nodiscard]] int budget_attach(struct budget *b, sqlite3 *db, uint64_t max, struct error *e);

/* From now on a command may take MAX instructions; at least BUDGET_STEPS. */
void budget_limit(struct budget *b, uint64_t max);
/* Call after budget_limit() if that limit is only an estimate. */
void budget_as_estimate(struct budget *b);
/* ENDS is called every BUDGET_WATCH_STEPS instructions of any statement, nested ones too. If it
 * returns true, the statement stops with SQLITE_INTERRUPT. ENDS also becomes the thread's stop handler
 * (stop_handler.h). NULL removes the callback. */
void budget_watch(struct budget *b, sqlite3 *db, bool (*ends)(void *ctx), void *ctx);
static inline bool budget_is_watched(const struct budget *b)
{
    return b->ends != NULL;
}
/* Starts a command with the whole budget. */
void budget_begin(struct budget *b);
/* Returns the instructions that the command has spent so far. */
uint64_t budget_spent(const struct budget *b);
/* Call after budget_begin() if the rows of this command have a weight. */
void budget_weigh_rows(struct budget *b);
/* Returns the weight of the rows that the command has written so far. */
uint64_t budget_weight(const struct budget *b);
/* For SQLite's hook: true if a budget_step() runs that wants budget_spend_bytes() for each new row. */
bool budget_wants_bytes(void);
void budget_spend_bytes(uint64_t bytes);
/* For an SQL function, before work that cannot be interrupted: adds the weight of a row of BYTES. Returns
 * false if the work must not begin; the function then fails with SQLITE_INTERRUPT. */
bool budget_announce(uint64_t bytes);
/* sqlite3_step() for a client's statement. Returns SQLITE_INTERRUPT if the budget is exceeded. */
int budget_step(struct budget *b, sqlite3_stmt *statement);
/* For an SQL function: charges INSTRUCTIONS to the budget_step() that has called it, if any. Returns false if
 * the budget is exceeded; the function then fails with SQLITE_INTERRUPT. */
bool budget_spend(uint64_t instructions);
/* Call when the statement has ended in any way, before it is finalized. B may be NULL. */
void budget_ended(struct budget *b, sqlite3_stmt *statement);
/* True if the command has exceeded its budget, so that none of its statements may run any more. */
bool budget_exceeded(const struct budget *b);

#endif
