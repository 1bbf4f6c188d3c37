#include "storage/execute/stream_settings.h"

#include <stdio.h>

#include "base/object.h"
#include "storage/functions/functions.h"
#include "storage/sqlite/statement.h"

static const struct {
    enum stream_flags flag;
    const char *name;
} pragmas[] = {
    {STREAM_DEFER_FOREIGN_KEYS, "defer_foreign_keys"},
    {STREAM_LEGACY_ALTER_TABLE, "legacy_alter_table"},
    {STREAM_RECURSIVE_TRIGGERS, "recursive_triggers"},
};

/* The PRAGMA does nothing inside a transaction. */
static void set_foreign_keys(const struct stream_settings *s, unsigned flags)
{
    sqlite3_db_config(s->db, SQLITE_DBCONFIG_ENABLE_FKEY, foreign_keys_default_enforces(s->keys, flags),
                      NULL);
}

void stream_settings_init(struct stream_settings *s, sqlite3 *db, enum foreign_keys_default keys)
{
    *s = (struct stream_settings){.db = db};
    stream_settings_use_default(s, keys);
}

void stream_settings_use_default(struct stream_settings *s, enum foreign_keys_default keys)
{
    if (keys != s->keys) {
        s->keys = keys;
        set_foreign_keys(s, s->in_force);
    }
}

int stream_settings_use_for_read(struct stream_settings *s, unsigned flags, struct error *e)
{
    if (stream_settings_fit_read(s, flags)) {
        return 0;
    }
    int rv = like_set_case_sensitive(s->db, (flags & STREAM_CASE_SENSITIVE_LIKE) != 0, e);
    s->like_failed = rv != 0;
    s->in_force =
        (s->in_force & ~(unsigned)STREAM_CASE_SENSITIVE_LIKE) | (flags & STREAM_CASE_SENSITIVE_LIKE);
    return rv;
}

int stream_settings_use(struct stream_settings *s, unsigned flags, struct error *e)
{
    TRY(stream_settings_use_for_read(s, flags, e));
    if (flags == s->in_force) {
        return 0;
    }
    for (size_t i = 0; i < sizeof pragmas / sizeof pragmas[0]; i++) {
        char sql[40];

        if (((flags ^ s->in_force) & pragmas[i].flag) != 0) {
            snprintf(sql, sizeof sql, "PRAGMA %s = %d", pragmas[i].name, (flags & pragmas[i].flag) != 0);
            int rv = statement_once(s->db, sql, e);
            if (rv != 0) {
                s->in_force |= flags; /* some may be on: a call with 0 turns them off */
                return rv;
            }
        }
    }
    set_foreign_keys(s, flags);
    s->in_force = flags;
    return 0;
}

void stream_settings_rolled_back(struct stream_settings *s)
{
    s->in_force &= ~(unsigned)STREAM_DEFER_FOREIGN_KEYS;
}

static void sql_counter(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    sqlite3_result_int64(context, *(const int64_t *)sqlite3_user_data(context));
}

int stream_settings_attach_reader(sqlite3 *db, struct command_counters *counters, struct error *e)
{
    const struct sql_function replaced[] = {{"changes", 0, sql_counter, &counters->changes, 0},
                                            {"total_changes", 0, sql_counter, &counters->total_changes, 0}};

    return function_list_add(db, replaced, 2, SQLITE_UTF8 | SQLITE_INNOCUOUS, e);
}
