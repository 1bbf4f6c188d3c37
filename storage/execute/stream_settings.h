/* stream_settings: applies the state of a stream to a connection: its PRAGMAs and, on a reader, its
 * counters. */
#ifndef QUORATE_STORAGE_EXECUTE_STREAM_SETTINGS_H
#define QUORATE_STORAGE_EXECUTE_STREAM_SETTINGS_H

#include <sqlite3.h>

#include "storage/command/command.h"
#include "storage/command/foreign_keys_default.h"
#include "storage/integrity/digest.h"
#include "storage/sqlite/compile_flags.h"

/* One per connection. The caller owns the memory, and may read the public fields. */
struct stream_settings {
    sqlite3 *db;
    enum foreign_keys_default keys; /* never KEYS_AS_OPTION */
    unsigned in_force;              /* enum stream_flags */
    bool like_failed;               /* True if setting LIKE failed, so its behavior is unknown. */

    /* Private. */
    const struct digest *digest;
    struct compile_flags compile;
    uint64_t examined; /* the digest_schema_sum() for which FLAGS_MATTER holds */
    bool is_examined, flags_matter;
};

/* DB and DIGEST are kept. DIGEST is NULL on a reader, which never calls stream_settings_use(). */
void stream_settings_init(struct stream_settings *s, sqlite3 *db, const struct digest *digest,
                          enum foreign_keys_default keys);
/* Makes KEYS the cluster's default of foreign keys. Called between two commands. */
void stream_settings_use_default(struct stream_settings *s, enum foreign_keys_default keys);
/* Sets the PRAGMAs to FLAGS (enum stream_flags), even inside a transaction; 0 restores the defaults. Compiled
 * statements stay as they are, so a cache of the clients' statements must keep them by stream_settings_key().
 * The authorizer must trust the caller, and no statement may be running. Errors: SQLite's. */
[[nodiscard]] int stream_settings_use(struct stream_settings *s, unsigned flags, struct error *e);
/* As stream_settings_use(), but only for defer_foreign_keys. All compiled statements expire. */
[[nodiscard]] int stream_settings_defer_keys(struct stream_settings *s, bool on, struct error *e);
/* Called if a request's PRAGMAs could not be turned off. The next stream_settings_use() with 0 does that. */
void stream_settings_assume_on(struct stream_settings *s);
/* As stream_settings_use(), but only for case_sensitive_like, the one PRAGMA that affects a read. */
[[nodiscard]] int stream_settings_use_for_read(struct stream_settings *s, unsigned flags, struct error *e);
static inline bool stream_settings_fit_read(const struct stream_settings *s, unsigned flags)
{
    return !s->like_failed && ((flags ^ s->in_force) & STREAM_CASE_SENSITIVE_LIKE) == 0;
}
/* Returns a number below 256 for the settings with which DB compiles a statement now. */
unsigned stream_settings_key(const struct stream_settings *s, sqlite3 *db);
/* Called after a ROLLBACK, at which SQLite turns defer_foreign_keys off. */
void stream_settings_rolled_back(struct stream_settings *s);

/* Makes changes() and total_changes() of DB return the values in COUNTERS, which is kept. Errors:
 * SQLite's. */
[[nodiscard]] int stream_settings_attach_reader(sqlite3 *db, struct command_counters *counters,
                                                struct error *e);

#endif
