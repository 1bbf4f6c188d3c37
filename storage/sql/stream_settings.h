/* stream_settings: makes a connection behave as that of a stream would: its PRAGMAs on a writer, its counters
 * on a reader. */
#ifndef QUORATE_STORAGE_SQL_STREAM_SETTINGS_H
#define QUORATE_STORAGE_SQL_STREAM_SETTINGS_H

#include <sqlite3.h>

#include "storage/command/command.h"

/* Of one writer; private. */
struct stream_settings {
    sqlite3 *db;
    bool enforces;     /* foreign keys, where a stream has not said it */
    unsigned in_force; /* enum stream_flags */
};

void stream_settings_init(struct stream_settings *s, sqlite3 *db, bool enforces);
/* Sets the PRAGMAs to FLAGS (enum stream_flags), also inside a transaction; 0: as they were at first. Only a
 * change costs something: SQLite compiles all statements again. The authorizer must trust the caller. Errors:
 * SQLite's. */
int stream_settings_use(struct stream_settings *s, unsigned flags, struct error *e);
/* After a ROLLBACK, at which SQLite ends defer_foreign_keys. */
void stream_settings_rolled_back(struct stream_settings *s);
/* Whether foreign keys are enforced with FLAGS, if the cluster's option is ENFORCES. */
bool stream_settings_enforce(unsigned flags, bool enforces);

/* changes() and total_changes() of DB answer with what COUNTERS hold, which are kept. Errors: SQLite's. */
int stream_settings_attach_reader(sqlite3 *db, struct command_counters *counters, struct error *e);

#endif
