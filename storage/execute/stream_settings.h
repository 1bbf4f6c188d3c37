/* stream_settings: applies the state of a stream to a connection: its PRAGMAs and, on a reader, its
 * counters. */
#ifndef QUORATE_STORAGE_EXECUTE_STREAM_SETTINGS_H
#define QUORATE_STORAGE_EXECUTE_STREAM_SETTINGS_H

#include <sqlite3.h>

#include "storage/command/command.h"
#include "storage/command/foreign_keys_default.h"

/* One per connection. The caller owns the memory, and may read the fields. */
struct stream_settings {
    sqlite3 *db;
    enum foreign_keys_default keys; /* never KEYS_AS_OPTION */
    unsigned in_force;              /* enum stream_flags */
    bool like_failed;               /* True if setting LIKE failed, so its behavior is unknown. */
};

void stream_settings_init(struct stream_settings *s, sqlite3 *db, enum foreign_keys_default keys);
/* Makes KEYS the cluster's default of foreign keys. Called between two commands. */
void stream_settings_use_default(struct stream_settings *s, enum foreign_keys_default keys);
/* Sets the PRAGMAs to FLAGS (enum stream_flags), even inside a transaction; 0 restores the defaults. Only a
 * change is expensive: SQLite then recompiles all statements. The authorizer must trust the caller, and no
 * statement may be running. Errors: SQLite's. */
int stream_settings_use(struct stream_settings *s, unsigned flags, struct error *e);
/* As stream_settings_use(), but only for case_sensitive_like, the one PRAGMA that affects a read. */
int stream_settings_use_for_read(struct stream_settings *s, unsigned flags, struct error *e);
static inline bool stream_settings_fit_read(const struct stream_settings *s, unsigned flags)
{
    return !s->like_failed && ((flags ^ s->in_force) & STREAM_CASE_SENSITIVE_LIKE) == 0;
}
/* Called after a ROLLBACK, at which SQLite turns defer_foreign_keys off. */
void stream_settings_rolled_back(struct stream_settings *s);

/* Makes changes() and total_changes() of DB return the values in COUNTERS, which is kept. Errors:
 * SQLite's. */
int stream_settings_attach_reader(sqlite3 *db, struct command_counters *counters, struct error *e);

#endif
