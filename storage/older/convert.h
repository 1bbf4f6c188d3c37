/* convert: makes room for page checksums (page_sum.h) in a database file that predates them or comes from
 * another program. It runs once, and does not open the database for use.
 *
 * VACUUM INTO writes a copy with the reserved bytes to PATH-converted; it keeps rowids, which an ordinary
 * VACUUM would renumber. The digest that is recorded in the database is compared with a full scan of the
 * copy. Then all pages of the copy are written over the old ones, into the WAL, as one transaction: after any
 * crash the database is either the old one or the new one. The pages get their checksums when the next
 * checkpoint on a page_vfs moves them from the WAL into the file. Until then the file is the old one, and a
 * start finds the new database in the WAL. */
#ifndef QUORATE_STORAGE_OLDER_CONVERT_H
#define QUORATE_STORAGE_OLDER_CONVERT_H

#include "storage/sqlite/connection.h"

/* Call before the database is opened on a page_vfs. Blocking. PLAIN is the place without a page_vfs. Does
 * nothing if the file is missing, is not a database, or has the room already. SAY, which may be NULL, gets a
 * log line at the start and at the end. The conversion needs disk space for the database twice. Errors:
 * Q_MISMATCH the file has tables, but not those of a store; Q_CORRUPT it is damaged (it had checksums, or its
 * digest does not match its rows); SQLite's. */
[[nodiscard]] int convert_if_needed(const struct connection_place *plain,
                                    void (*say)(void *ctx, const char *line), void *ctx, struct error *e);

#endif
