/* sqlite_choice: which SQLite runs a store, in a build with the pinned one (dispatch.h). Each entry runs on
 * the SQLite that wrote it, because another one may give other rows:
 *
 *   1. A database opens with the SQLite that it records. A new one opens with the pinned SQLite.
 *   2. If the first batch of a new database does not name the pinned SQLite (batch.h), the database changes
 * to the system's, or refuses the entry if there is none.
 *   3. Before an entry that names the pinned SQLite, the database changes to it for good. If that SQLite
 *      cannot read the schema, cannot rebuild an index, or would read other values, the database stays as it
 * is, on every node alike.
 *
 * In any build, a database whose SQLite is not there is taken over if the configuration adopts it.
 *
 * Only the writer changes at once (writer_take_over()). The other connections follow before their next use,
 * so no read and no transaction is stopped.
 *
 * Threads: that of the writer. */
#ifndef QUORATE_STORAGE_ENGINE_SQLITE_CHOICE_H
#define QUORATE_STORAGE_ENGINE_SQLITE_CHOICE_H

#include "storage/engine/writer.h"

struct sqlite_choice {
    enum which_sqlite which;
    enum writer_takeover takeover;
};

/* Chooses for the database at PLAIN, which may be missing, and changes no data. Errors: failures of the disk
 * or of memory. The writer reports damage, and an SQLite that this program does not have. */
[[nodiscard]] int sqlite_choice_for_file(const struct connection_place *plain,
                                         const struct store_config *config, struct sqlite_choice *ret_choice,
                                         struct error *e);

/* True if a database at AT is new, so that its next batch chooses. */
bool sqlite_choice_is_open(const struct store_position *at);
/* Returns how many of the COUNT entries that follow AT run on CURRENT without a change. If that is 0, the
 * first entry asks for the other SQLite. */
unsigned sqlite_choice_count(enum which_sqlite current, const struct store_position *at,
                             const struct store_entry *entries, unsigned count);

#endif
