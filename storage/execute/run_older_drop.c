#include "storage/execute/run_older_drop.h"

#include "storage/command/statement_error.h"
#include "storage/older/table_rebuilds.h"

int run_older_drop_read_setting(struct run *run, bool *ret_on, struct error *e)
{
    sql_trust(run->s, true);
    return run_end_trust(run, table_rebuilds_read(run->s->db, ret_on, e), e);
}

static bool has_keys_unasked(const struct run *run)
{
    unsigned known =
        sql_can(run->s, ABILITY_TABLE_REBUILDS) ? STREAM_FOREIGN_KEYS_UNASKED : STREAM_FOREIGN_KEYS_ON;
    int enforced = 0;

    sqlite3_db_config(run->s->db, SQLITE_DBCONFIG_ENABLE_FKEY, -1, &enforced);
    return enforced != 0 && (run->s->settings.in_force & known) != STREAM_FOREIGN_KEYS_ON &&
           !run->has_asked_for_keys;
}

int run_older_drop_choose(struct run *run, bool *ret_keeps_rows, bool *ret_lacks_setting, struct error *e)
{
    bool depends = sql_can(run->s, ABILITY_TABLE_REBUILDS) && has_keys_unasked(run), is_on = false;

    TRY(depends ? run_older_drop_read_setting(run, &is_on, e) : 0);
    *ret_keeps_rows = is_on && !foreign_keys_are_unresolved(run->s->db);
    *ret_lacks_setting = depends && !is_on;
    return 0;
}

static bool violates_a_key(const struct run *run)
{
    struct error why;

    statement_error_of(&why, run->why);
    return why.reason == REASON_FOREIGN_KEY;
}

/* A migration without a transaction leaves its copy behind, and its retry would fail to create it. */
static const char *copy_advice(const struct run *run)
{
    return sql_can(run->s, ABILITY_COPY_ADVICE) ? ", and drop the copy, if it remains, before you retry" : "";
}

int run_older_drop_advise(struct run *run, struct error *e)
{
    if (violates_a_key(run)) {
        return run_fail(run, e,
                        FOREIGN_KEYS_FAILED ": rows refer to the table; if a migration rebuilds it, first "
                                            "run " TABLE_REBUILDS_COMMAND "%s",
                        copy_advice(run));
    }
    return RUN_FAILED;
}

/* A tool that rebuilds a table relies on foreign keys being off, as they are on a file or after its PRAGMA:
 * 1. It copies the table `users` to a new table.
 * 2. It drops `users`. With the keys on, that deletes all rows first, and so the rows of `posts`.
 * 3. It renames the copy, and reports success. */
int run_older_drop_check_copy(struct run *run, struct cursor table, struct error *e)
{
    char child[FOREIGN_KEYS_NAME_MAX];
    bool keeps_rows = false;

    if (!has_keys_unasked(run)) {
        return 0;
    }
    TRY(sql_can(run->s, ABILITY_TABLE_REBUILDS) ? run_older_drop_read_setting(run, &keeps_rows, e) : 0);
    sql_trust(run->s, true);
    int rv = table_rebuilds_find_loss(run->s->db, sql_can(run->s, ABILITY_TABLE_FUNCTIONS), !keeps_rows,
                                      table, child, e);
    TRY(run_end_trust(run, rv, e));
    if (child[0] == '\0') {
        return 0;
    }
    if (keeps_rows) {
        return run_fail(run_with_code(run, SQLITE_CONSTRAINT_FOREIGNKEY), e,
                        "dropping %.*s cannot keep the rows of %s while this transaction violates a deferred "
                        "foreign key: correct that first",
                        (int)cursor_left(&table), (const char *)table.p, child);
    }
    bool has_setting = sql_can(run->s, ABILITY_TABLE_REBUILDS);
    return run_fail(run_with_code(run, SQLITE_CONSTRAINT_FOREIGNKEY), e,
                    "table %.*s was copied, and dropping it would delete or change the rows of %s that refer "
                    "to it: to keep them, %s%s; to cascade, %s",
                    (int)cursor_left(&table), (const char *)table.p, child,
                    has_setting ? "first run " TABLE_REBUILDS_COMMAND
                                : "run the migration in one connection after PRAGMA foreign_keys = OFF",
                    copy_advice(run),
                    has_setting ? "send PRAGMA foreign_keys = ON on this connection"
                                : "after PRAGMA foreign_keys = ON");
}
