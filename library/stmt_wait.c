/* quorate_wait_change(): repeats a query until its rows change. */
#include "library/repeat.h"
#include "library/stmt.h"
#include "library/table_wait.h"

/* Runs S for quorate_wait_change(). Checks each time that no transaction is open, because another thread may
 * begin one between two runs. */
static int run_query(struct quorate_stmt *s)
{
    struct quorate_db *db = quorate_db_handle(s);

    if (!stmt_is_query(s)) {
        return db_refuse(db, QUORATE_DB_MISUSE, "only a query can wait for a change");
    }
    if (!quorate_get_autocommit(db)) {
        return db_refuse(db, QUORATE_DB_MISUSE, "a transaction sees no changes: end it before the wait");
    }
    return stmt_run(s);
}

static bool may_differ(struct stmt_seen before, struct stmt_seen now)
{
    return !before.ran ||
           (before.has_hash && now.has_hash ? now.hash != before.hash : now.index != before.index);
}

int quorate_wait_change(struct quorate_stmt *s, uint64_t timeout_ms)
{
    if (s == NULL) {
        return QUORATE_DB_MISUSE;
    }
    struct quorate_db *db = quorate_db_handle(s);
    const struct call_limits limits = db_limits(db);
    struct table_wait wait = {.sql = quorate_sql(s), .until_ms = repeat_deadline_ms(timeout_ms)};
    struct error e;

    quorate_reset(s);
    struct stmt_seen before = stmt_seen(s);
    for (bool again = true; again;) {
        uint64_t began_ms = clock_ms();
        int rv = run_query(s);

        if (rv != 0 || may_differ(before, stmt_seen(s))) {
            return rv;
        }
        before = stmt_seen(s);
        quorate_reset(s);
        wait.index = stmt_seen(s).index;
        wait.read_ms = clock_ms() - began_ms;
        if (table_wait(quorate_db_node(db), &limits, &wait, &again, &e) != 0) {
            return db_fail(db, &e);
        }
    }
    return QUORATE_DB_DONE;
}
