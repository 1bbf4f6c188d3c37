#include "tests/sim/slow_statements.h"

#include <dlfcn.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/sched.h"

enum { SLICE_US = 20000, GAP_MAX_US = 80000, HURRY_FACTOR = 16 };

/* The product's progress handler. A later connection at the same address takes the record over. */
struct handler {
    sqlite3 *db;
    int (*call)(void *ctx);
    void *ctx;
    struct handler *next;
};

static struct sim *simulation; /* NULL: every call goes straight to SQLite */
static struct handler *handlers;
static bool is_hurried;

/* Of the running piece of work. */
static thread_local uint64_t total_us, taken_us; /* of its slow statement */
static thread_local sqlite3 *completed_on;       /* until the transaction of that statement ends */

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
typeof(sqlite3_step) __real_sqlite3_step, __wrap_sqlite3_step;
typeof(sqlite3_progress_handler) __real_sqlite3_progress_handler, __wrap_sqlite3_progress_handler;
typeof(dladdr1) __real_dladdr1, __wrap_dladdr1;

void slow_statements_start(struct sim *sim)
{
    simulation = sim;
    is_hurried = false;
}

void slow_statements_hurry(bool hurries)
{
    is_hurried = hurries;
}

void slow_statements_end(void)
{
    while (handlers != NULL) {
        struct handler *first = handlers;

        handlers = first->next;
        free(first);
    }
    simulation = NULL;
}

/* The slices grow, so that a short trial is interrupted in time, and a few rows can fill many seconds. */
static void take_slice(void)
{
    uint64_t us = taken_us / 4 > SLICE_US ? taken_us / 4 : SLICE_US;

    us = us < total_us - taken_us ? us : total_us - taken_us;
    taken_us += us;
    if (us > 0) {
        sim_work_sleep(is_hurried ? us / HURRY_FACTOR : us);
    }
}

static int on_progress(void *ctx)
{
    const struct handler *h = ctx;

    take_slice();
    return h->call(h->ctx);
}

void __wrap_sqlite3_progress_handler(sqlite3 *db, int instructions, int (*call)(void *), void *ctx)
{
    struct handler *h = handlers;

    if (simulation == NULL || call == NULL) {
        __real_sqlite3_progress_handler(db, instructions, call, ctx);
        return;
    }
    while (h != NULL && h->db != db) {
        h = h->next;
    }
    if (h == NULL) {
        h = sim_alloc(sizeof *h);
        *h = (struct handler){.db = db, .next = handlers};
        handlers = h;
    }
    h->call = call;
    h->ctx = ctx;
    __real_sqlite3_progress_handler(db, instructions, on_progress, h);
}

/* The product checks that all functions of SQLite are in one library, and this one is in the program. */
int __wrap_dladdr1(const void *address, Dl_info *ret_info, void **ret_more, int flags)
{
    bool is_wrapper = (uintptr_t)address == (uintptr_t)__wrap_sqlite3_progress_handler;

    return is_wrapper ? 0 : __real_dladdr1(address, ret_info, ret_more, flags);
}

/* Returns false if STATEMENT is not slow. */
static bool begin_if_slow(sqlite3_stmt *statement)
{
    const char *sql = sqlite3_sql(statement);
    const char *mark = sql != NULL ? strstr(sql, SLOW_MARK) : NULL;

    if (mark == NULL || sqlite3_stmt_isexplain(statement)) {
        return false;
    }
    uint64_t us = strtoull(mark + strlen(SLOW_MARK), NULL, 10) * 1000;
    total_us = sim_random(simulation, us / 2, us * 3 / 2);
    taken_us = 0;
    return true;
}

static void end_slow(sqlite3_stmt *statement, int rc)
{
    while (rc == SQLITE_DONE && taken_us < total_us) {
        take_slice();
    }
    total_us = taken_us = 0;
    completed_on = rc == SQLITE_DONE ? sqlite3_db_handle(statement) : NULL;
}

/* Readers see the commit before the product has noted it, and that comes before the loop hears of it. */
static void leave_gaps(void)
{
    completed_on = NULL;
    sim_work_sleep(sim_random(simulation, 0, GAP_MAX_US));
    sim_node_block_until(sim_work_node(), sim_now_us(simulation) + sim_random(simulation, 0, GAP_MAX_US));
}

/* There is one call of SQLite, because the product measures the depth of the stack below it. */
int __wrap_sqlite3_step(sqlite3_stmt *statement)
{
    bool is_slow = sim_work_node() != NULL && begin_if_slow(statement);
    int rc = __real_sqlite3_step(statement);

    if (is_slow) {
        end_slow(statement, rc);
    } else if (completed_on != NULL && completed_on == sqlite3_db_handle(statement) &&
               sqlite3_get_autocommit(completed_on)) {
        leave_gaps();
    }
    return rc;
}
/* NOLINTEND(bugprone-reserved-identifier) */
