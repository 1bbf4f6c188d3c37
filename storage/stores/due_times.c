#include "storage/stores/due_times.h"

#include <assert.h>

#include "storage/sqlite/statement.h"
#include "storage/stores/store_tables.h"

/* ?1 is the time before the fall, ?2 the time after it, and ?3 what counts as near; each statement uses ?3.
 * The number of a call, divided by 1024, is not below the time of that call (next_id()). */
static const struct {
    const char *table, *sql;
} moves[] = {
    {"queue_messages", "UPDATE queue_messages SET due_at = due_at - (?1 - ?2)"
                       " WHERE failed_at IS NULL AND due_at > ?2 AND (due_at BETWEEN ?1 - ?3 AND ?1 + ?3"
                       " OR CASE WHEN lease IS NOT NULL THEN lease / 1024 > ?2"
                       " ELSE due_at < ?1 AND (attempts > 0 OR id / 1024 > ?2) END)"},
    {"stored_queue_priorities", "UPDATE stored_queue_priorities AS p"
                                " SET due_at = (SELECT due_at FROM queue_messages WHERE id = p.id)"
                                " WHERE due_at > ?2 AND ?3 > 0"},
    {"queue_dedup", "UPDATE queue_dedup SET until = until - (?1 - ?2)"
                    " WHERE until BETWEEN ?1 - ?3 AND ?1 + ?3"},
    {"stored_log_open", "UPDATE stored_log_open SET due_at = due_at - (?1 - ?2)"
                        " WHERE due_at > ?2 AND (due_at BETWEEN ?1 - ?3 AND ?1 + ?3"
                        " OR CASE WHEN lease IS NOT NULL THEN lease / 1024 > ?2 ELSE due_at < ?1 END)"},
    {"task_owners", "UPDATE task_owners SET until = until - (?1 - ?2) WHERE agent IS NOT NULL"
                    " AND until > ?2 AND (until BETWEEN ?1 - ?3 AND ?1 + ?3 OR token / 1024 > ?2)"},
    {"quorate_kv_expiry", "UPDATE quorate_kv_expiry SET until = until - (?1 - ?2)"
                          " WHERE until BETWEEN ?1 - ?3 AND ?1 + ?3"},
};

/* A store that was never used has no tables, and a client may then have a table of such a name. */
static int has_store_table(sqlite3 *db, const char *name, bool *ret_has, struct error *e)
{
    sqlite3_stmt *row = NULL;
    int rv = statement_with(db, "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1", &row, e,
                            "s", name);

    *ret_has = statement_next(row, "looking for a store", &rv, e) &&
               store_tables_has(name, (const char *)sqlite3_column_text(row, 0));
    sqlite3_finalize(row);
    return rv;
}

static int move_all(sqlite3 *db, int64_t before_ms, int64_t now_ms, struct error *e)
{
    int64_t near_ms = before_ms - now_ms < DUE_TIMES_NEAR_MS ? before_ms - now_ms : DUE_TIMES_NEAR_MS;

    for (size_t i = 0; i < sizeof moves / sizeof moves[0]; i++) {
        bool has_table;

        TRY(has_store_table(db, moves[i].table, &has_table, e));
        if (has_table) {
            TRY(statement_run_with(db, moves[i].sql, "moving due times", e, "iii", before_ms, now_ms,
                                   near_ms));
        }
    }
    return 0;
}

int due_times_move(sqlite3 *db, uint64_t before_ms, uint64_t now_ms, struct error *e)
{
    assert(before_ms > now_ms);
    if (before_ms > INT64_MAX) {
        return 0;
    }
    /* A client's trigger on a store's table would run without its limits and permissions. */
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, NULL);
    int rv = move_all(db, (int64_t)before_ms, (int64_t)now_ms, e);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_TRIGGER, 1, NULL);
    return rv;
}
