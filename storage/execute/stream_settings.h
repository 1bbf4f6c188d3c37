/* stream_settings: makes a connection behave as that of a stream would: its PRAGMAs, and on a reader its
 * counters. */
#ifndef QUORATE_STORAGE_EXECUTE_STREAM_SETTINGS_H
#define QUORATE_STORAGE_EXECUTE_STREAM_SETTINGS_H

#include <sqlite3.h>

#include "storage/command/command.h"
#include "storage/command/foreign_keys_default.h"

/* Of one connection. Memory of the caller, which may read it. */
struct stream_settings {
    sqlite3 *db;
    enum foreign_keys_default keys; /* never KEYS_AS_OPTION */
    unsigned in_force;              /* enum stream_flags */
    bool like_failed;               /* LIKE may be as neither setting says */
};

void stream_settings_init(struct stream_settings *s, sqlite3 *db, enum foreign_keys_default keys);
/* Between two commands: the cluster's default is KEYS from now on. */
void stream_settings_use_default(struct stream_settings *s, enum foreign_keys_default keys);
/* Sets the PRAGMAs to FLAGS (enum stream_flags), also inside a transaction; 0: as they were at first. Only a
 * change costs something: SQLite compiles all statements again. The authorizer must trust the caller, and no
 * statement may be running. Errors: SQLite's. */
int stream_settings_use(struct stream_settings *s, unsigned flags, struct error *e);
/* The same for the only PRAGMA that changes what a read answers. */
int stream_settings_use_for_read(struct stream_settings *s, unsigned flags, struct error *e);
static inline bool stream_settings_fit_read(const struct stream_settings *s, unsigned flags)
{
    return !s->like_failed && ((flags ^ s->in_force) & STREAM_CASE_SENSITIVE_LIKE) == 0;
}
/* After a ROLLBACK, at which SQLite ends defer_foreign_keys. */
void stream_settings_rolled_back(struct stream_settings *s);

/* changes() and total_changes() of DB answer with what COUNTERS hold, which are kept. Errors: SQLite's. */
int stream_settings_attach_reader(sqlite3 *db, struct command_counters *counters, struct error *e);

#endif
