/* page_check: decides about a database whose pages fail their checksum (page_sum.h). Another SQLite program
 * that opens the file writes pages without one: the sqlite3 shell that looks at it after a crash copies the
 * WAL into the file, and VACUUM or a statement writes pages of its own.
 *
 * Releases before COMMAND_VERSION_3 left blank pages without one, also such that are in use.
 *
 *   1. A page that is what its checksum says but for one bit is damaged. In an encrypted file, which no other
 *      program writes, so is each page that is not blank.
 *   2. The file is damaged unless SQLite finds it sound, its rows are those that the kept digest names, and
 *      quorate_state has its checksum (state_sum.h).
 *   3. A page that fails alone may hold what step 2 does not see. It is damaged if it is the first one of a
 *      file with a WAL, or that of quorate_state in a database that was found bad before. A node with peers,
 *      which a repair costs little, takes any other for damaged as well, unless it is blank or step 2 has
 *      verified quorate_state on it.
 *   4. Otherwise the pages get their checksums anew. */
#ifndef QUORATE_STORAGE_INTEGRITY_PAGE_CHECK_H
#define QUORATE_STORAGE_INTEGRITY_PAGE_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/command/store_types.h"
#include "storage/sqlite/connection.h"

/* Blocking, while no process has the database open; reads all of it. PLAIN is the place without a page_vfs.
 * Of CONFIG count DOUBTED, HAS_PEERS and SAY, which gets a line before it starts and one when checksums are
 * written. Errors: Q_CORRUPT it is damaged; Q_MISMATCH it is no store's; SQLite's. */
int page_check(const struct connection_place *plain, const struct store_config *config, struct error *e);

/* SQLite takes a damaged frame for the end of a WAL. If a checkpoint has copied later frames, the database
 * then mixes pages of two states, each with its checksum. INDEX: what the database says with its WAL. Errors:
 * Q_CORRUPT the file alone has a later one. */
int page_check_wal(const struct connection_place *plain, uint64_t index, struct error *e);

/* Pages of a file that fail their checksum. */
struct page_check_pages {
    uint64_t count, first;
    uint64_t blank;   /* so many of them have only zeros */
    uint64_t flipped; /* one of which a single bit has changed; 0: none was found */
};
/* Only reads, and no WAL. Errors: SQLite's. */
int page_check_find(const struct connection_place *plain, struct page_check_pages *ret_pages,
                    struct error *e);
/* The same for blank pages alone. */
int page_check_find_blank(const struct connection_place *plain, bool *ret_found, struct error *e);
/* Gives all pages that have none their checksum. Errors: SQLite's. */
int page_check_write(const struct connection_place *plain, struct error *e);

#endif
