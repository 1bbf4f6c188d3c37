/* wal_rescue: recovers a WAL in which a release up to 0.3.0 has committed unsigned frames (wal_chain.h).
 * SQLite would end its recovery at the first of them. It would drop the later commits, and lay the earlier
 * frames over a file that may already have later pages.
 *
 * An unsigned frame proves nothing: it may also be left from a transaction that was rolled back, or from an
 * earlier use of the file. So the content decides:
 *
 *   1. The WAL is read for as long as each frame is unsigned, continues the chain, or has the right salts and
 *      follows an unsigned frame. Each of these commits is a possible end: the last one, and the last one
 *      before each run of unsigned frames. If SQLite finds the last one by itself, nothing is done.
 *   2. From the last possible end backwards, SQLite gets a view of the WAL in which all frames up to that end
 *      are signed. The first view is taken whose index is not below the one that SQLite finds by itself, and
 *      whose content is right (page_check.h).
 *   3. That view is copied into the database file, and the WAL is emptied. The WAL does not change before
 *      that, so a crash only repeats these steps. */
#ifndef QUORATE_STORAGE_OLDER_WAL_RESCUE_H
#define QUORATE_STORAGE_OLDER_WAL_RESCUE_H

#include "storage/command/store_types.h"
#include "storage/sqlite/connection.h"

/* No process may have the database open. Blocking; step 2 reads the whole database. PLAIN is the place
 * without a page_vfs. Of CONFIG it uses SAY, for a log line. Errors: Q_CORRUPT no view is right; Q_MISMATCH
 * instead, if this program lacks the SQLite that wrote it; SQLite's. */
[[nodiscard]] int wal_rescue(const struct connection_place *plain, const struct store_config *config,
                             struct error *e);

#endif
