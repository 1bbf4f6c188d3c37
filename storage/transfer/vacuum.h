/* vacuum: a database written anew into a file of its own, without the pages that nothing uses any more. */
#ifndef QUORATE_STORAGE_TRANSFER_VACUUM_H
#define QUORATE_STORAGE_TRANSFER_VACUUM_H

#include <stdint.h>

#include "storage/sqlite/connection.h"

/* Writes the content of the database at PLACE, as it is now, to PATH, which must be empty or not exist,
 * through the same VFS. It gives up (Q_TIMEOUT) when STOPS returns not 0. RET_INDEX: of the last entry in
 * it. Rowids stay, also those of the schema. What is left at PATH after an error is the caller's to remove.
 * Blocking; PATH is not synced. Errors: Q_NO_SPACE it would take more than ROOM bytes; Q_BUSY the schema
 * changed when it began; SQLite's; Q_NOMEM. */
int vacuum_into(const struct connection_place *place, const char *path, uint64_t room,
                int (*stops)(void *ctx), void *ctx, uint64_t *ret_index, struct error *e);

#endif
