/* page_scan: looks for damage in what a scan of the tables does not read: indexes, free pages, and the WAL.
 *
 * Threads: that of the connection; calls block. */
#ifndef QUORATE_STORAGE_INTEGRITY_PAGE_SCAN_H
#define QUORATE_STORAGE_INTEGRITY_PAGE_SCAN_H

#include <sqlite3.h>
#include <stddef.h>

#include "base/error.h"

/* Reads each page of the snapshot that DB holds, so that its page_vfs verifies all that are not cached. VFS
 * names that page_vfs. The scan calls STOPS regularly, and ends if it returns nonzero. Errors: Q_CORRUPT;
 * Q_TIMEOUT it was stopped; SQLite's. */
[[nodiscard]] int page_scan_all(sqlite3 *db, const char *vfs, int (*stops)(void *ctx), void *ctx,
                                struct error *e);

/* Checks that pages and indexes are consistent, which they are not after a lost write. This takes much
 * longer. RET_INDEX gets the first index of a client that differs from its table, truncated to SIZE bytes, or
 * "". That is no error, because SQL alone can cause it. Errors: Q_CORRUPT damage that no client can cause;
 * SQLite's. */
[[nodiscard]] int page_scan_structure(sqlite3 *db, char *ret_index, size_t size, struct error *e);
/* Checks the pages of one table of a user's file, whose NAME has N bytes: a query may skip damaged rows
 * without an error. A table passes if DB lacks one of its functions or collations. Errors: Q_INVALID it is
 * damaged; Q_IO, Q_NOMEM. */
[[nodiscard]] int page_scan_table(sqlite3 *db, const char *name, size_t n, struct error *e);

#endif
