/* vacuum: rewrites a database into a new file, without its unused pages. */
#ifndef QUORATE_STORAGE_TRANSFER_VACUUM_H
#define QUORATE_STORAGE_TRANSFER_VACUUM_H

#include <stdint.h>

#include "storage/sqlite/connection.h"

/* Writes the current content of the database at PLACE to PATH, through the same VFS. PATH must be empty or
 * not exist. Rowids are preserved, including those of the schema. *RET_INDEX is the index of the last entry
 * in the copy. Blocking. PATH is not synced; after an error, the caller removes it.
 *
 * Errors: Q_TIMEOUT if STOPS returns nonzero; Q_NO_SPACE if the copy needs more than ROOM bytes; Q_BUSY if
 * the schema changed when the copy began; SQLite's; Q_NOMEM. */
[[nodiscard]] int vacuum_into(const struct connection_place *place, const char *path, uint64_t room,
                              int (*stops)(void *ctx), void *ctx, uint64_t *ret_index, struct error *e);

#endif
