#include "storage/sqlite/budget.h"

#include <assert.h>

#include "storage/sqlite/statement.h"
#include "storage/sqlite/stop_handler.h"

static_assert((BUDGET_STEPS & (BUDGET_STEPS - 1)) == 0, "divides 2^32");

enum { WEIGHTLESS_BYTES = 16 * 1024 * 1024, BYTES_PER_INSTRUCTION = 8 };

/* The budget of the step that runs on this thread. SQLite does not give an SQL function its statement. */
static thread_local struct budget *stepping;

/* Returns the stack distance from the step at FRAME to the progress handler. The stack grows downwards. */
static size_t depth_below(const char *frame)
{
    return (size_t)(frame - (const char *)__builtin_frame_address(0));
}

static int on_progress(void *context)
{
    struct budget *b = context;

    if (b->ends != NULL && b->ends(b->ctx)) {
        return 1;
    }
    if (b->frame == NULL) {
        return 0; /* a statement of the store's own, or compiling */
    }
    size_t depth = depth_below(b->frame);
    if (b->depth == 0) {
        b->depth = depth; /* measuring */
        return 0;
    }
    /* A nested statement adds another step and another virtual machine to the stack: about twice as deep. */
    if (depth > b->depth + b->depth / 2) {
        return 0;
    }
    b->whole += b->steps;
    b->exceeded = b->exceeded || b->spent + b->whole > b->max;
    return b->exceeded;
}

/* Never inlined, so that the stack between this function and the handler holds only SQLite's frames. */
__attribute__((noinline)) int budget_step(struct budget *b, sqlite3_stmt *statement)
{
    b->frame = __builtin_frame_address(0);
    stepping = b;
    int rc = sqlite3_step(statement);
    stepping = NULL;
    b->frame = NULL;
    return rc;
}

bool budget_spend(uint64_t instructions)
{
    struct budget *b = stepping;

    if (b == NULL) {
        return true;
    }
    b->spent += instructions;
    b->exceeded = b->exceeded || b->spent + b->whole > b->max;
    return !b->exceeded;
}

void budget_weigh_rows(struct budget *b)
{
    b->weighs_rows = true;
}

uint64_t budget_weight(const struct budget *b)
{
    return b->row_bytes > WEIGHTLESS_BYTES ? (b->row_bytes - WEIGHTLESS_BYTES) / BYTES_PER_INSTRUCTION : 0;
}

bool budget_wants_bytes(void)
{
    return stepping != NULL && stepping->weighs_rows;
}

void budget_spend_bytes(uint64_t bytes)
{
    struct budget *b = stepping;

    b->row_bytes += bytes;
    b->exceeded = b->exceeded || (b->is_estimate && budget_weight(b) > b->max);
}

bool budget_announce(uint64_t bytes)
{
    const struct budget *b = stepping;

    if (!budget_wants_bytes()) {
        return true;
    }
    budget_spend_bytes(bytes);
    return !b->exceeded && (b->ends == NULL || !b->ends(b->ctx));
}

static int measure(struct budget *b, sqlite3 *db, struct error *e)
{
    sqlite3_stmt *statement;

    TRY(statement_new(db,
                      "WITH RECURSIVE c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c LIMIT 2000) "
                      "SELECT count(x) FROM c",
                      &statement, e));
    int rc = budget_step(b, statement);
    assert(rc != SQLITE_ROW || b->depth > 0);
    int rv = rc == SQLITE_ROW ? 0 : sql_error(db, rc, "measuring the depth of a statement", e);
    sqlite3_finalize(statement);
    return rv;
}

int budget_attach(struct budget *b, sqlite3 *db, uint64_t max, struct error *e)
{
    assert(max >= BUDGET_STEPS);
    *b = (struct budget){.max = max, .steps = BUDGET_STEPS};
    sqlite3_progress_handler(db, BUDGET_STEPS, on_progress, b);
    return measure(b, db, e);
}

void budget_limit(struct budget *b, uint64_t max)
{
    b->max = max > BUDGET_STEPS ? max : BUDGET_STEPS;
    b->is_estimate = false;
}

void budget_as_estimate(struct budget *b)
{
    b->is_estimate = true;
}

void budget_watch(struct budget *b, sqlite3 *db, bool (*ends)(void *ctx), void *ctx)
{
    b->ends = ends;
    b->ctx = ctx;
    b->steps = ends != NULL ? BUDGET_WATCH_STEPS : BUDGET_STEPS;
    sqlite3_progress_handler(db, (int)b->steps, on_progress, b);
    stop_handler_set(ends, ctx);
}

uint64_t budget_spent(const struct budget *b)
{
    return b->spent + b->whole;
}

void budget_begin(struct budget *b)
{
    b->spent = b->whole = 0;
    b->exceeded = false;
    b->weighs_rows = false;
    b->row_bytes = 0;
}

void budget_ended(struct budget *b, sqlite3_stmt *statement)
{
    if (b != NULL) {
        uint32_t counter = (uint32_t)sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 0);

        b->spent += b->whole + counter % b->steps;
        b->whole = 0;
        b->exceeded = b->exceeded || b->spent > b->max;
    }
}

bool budget_exceeded(const struct budget *b)
{
    return b->exceeded;
}
