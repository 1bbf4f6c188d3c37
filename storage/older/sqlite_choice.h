/* sqlite_choice: which SQLite the writer of a store uses (dispatch.h). Each entry runs on the SQLite that
 * wrote it, because another one may give other rows:
 *
 *   1. A database opens with the SQLite that it records. A new one opens with the built-in SQLite.
 *   2. If the first batch of a new database does not name the built-in SQLite (batch.h), the database
 * switches to the system's, or refuses the entry if there is none.
 *   3. Before an entry that names the built-in SQLite, the database switches to it for good. If that SQLite
 *      cannot read the schema, or a row would break a constraint, the database stays as it is, on every node
 *      alike. Up to command version 6 it also stays if a stored value would change.
 *
 * A database whose SQLite is not there is taken over if the configuration adopts it.
 *
 * All other connections use the built-in SQLite. Before the switch they can misread indexes and defaults of
 * clients' tables, so the owner of the store must serve no client then.
 *
 * Threads: that of the writer. */
#ifndef QUORATE_STORAGE_OLDER_SQLITE_CHOICE_H
#define QUORATE_STORAGE_OLDER_SQLITE_CHOICE_H

#include "storage/command/store_types.h"
#include "storage/sqlite/connection.h"

/* How a database gets from one SQLite to another. */
enum sqlite_takeover {
    TAKEOVER_NONE,
    /* From the other SQLite of this process. Fails with Q_SQL if a value would change (added_defaults.h). */
    TAKEOVER_EXACT,
    /* The same, but such values change. Fails with Q_SQL only if a row would then break a constraint. */
    TAKEOVER_RECOMPUTING,
    /* From an SQLite that is not there to be compared. All indexes and the digest are computed anew. */
    TAKEOVER_BLIND,
};

struct sqlite_choice {
    enum which_sqlite which;
    enum sqlite_takeover takeover;
};

/* Chooses for the database at PLAIN, which may be missing, and changes no data. Errors: failures of the disk
 * or of memory. The writer reports damage, and an SQLite that this program does not have. */
[[nodiscard]] int sqlite_choice_for_file(const struct connection_place *plain,
                                         const struct store_config *config, struct sqlite_choice *ret_choice,
                                         struct error *e);

/* Returns how many of the COUNT entries that follow AT run on CURRENT without a change. If that is 0, the
 * first entry asks for the other SQLite. */
unsigned sqlite_choice_count(enum which_sqlite current, const struct store_position *at,
                             const struct store_entry *entries, unsigned count);
/* True if the switch before ENTRY may change stored values. */
bool sqlite_choice_may_recompute(const struct store_entry *entry);

#endif
