/* page_check: decides about a database whose pages fail their checksum (page_sum.h). Another SQLite program
 * that opens the file writes pages without one: the sqlite3 shell that looks at it after a crash copies the
 * WAL into the file, and VACUUM or a statement writes pages of its own.
 *
 *   1. A page that is what its checksum says but for one bit is damaged.
 *      So is the page of quorate_state, which no digest covers, if it alone fails in a database that was
 * found bad before (DOUBTED).
 *   2. Else the content decides: if SQLite finds the file sound, and its rows are those that the kept digest
 * names, the pages get their checksums anew.
 *   3. Else it holds other content than this store has written. */
#ifndef QUORATE_STORAGE_INTEGRITY_PAGE_CHECK_H
#define QUORATE_STORAGE_INTEGRITY_PAGE_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/sqlite/connection.h"

/* Blocking, while no process has the database open; reads all of it. PLAIN is the place without a page_vfs.
 * SAY gets a line before it starts and one when checksums are written; it may be NULL. Errors: Q_CORRUPT as
 * in 1 and 3; Q_MISMATCH it is no store's; SQLite's. */
int page_check(const struct connection_place *plain, bool doubted, void (*say)(void *ctx, const char *line),
               void *ctx, struct error *e);

/* Pages of a file that fail their checksum. */
struct page_check_pages {
    uint64_t count, first;
    uint64_t flipped; /* one of which a single bit has changed; 0: none was found */
};
/* Only reads, and no WAL. Errors: SQLite's. */
int page_check_find(const struct connection_place *plain, struct page_check_pages *ret_pages,
                    struct error *e);
/* Gives all pages that have none their checksum. Errors: SQLite's. */
int page_check_write(const struct connection_place *plain, struct error *e);

#endif
