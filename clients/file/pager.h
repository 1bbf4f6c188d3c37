/* pager: two modes of SQLite's pager, for which a VFS has no call. A PRAGMA without a schema sets them in all
 * attached databases, and only the file of the main one hears of it.
 *
 * This is the only use of SQLite's private memory. The layout is the same in all releases from 3.32 to 3.54,
 * and pager_find() checks it. Only in a call from that pager. */
#ifndef QUORATE_CLIENTS_FILE_PAGER_H
#define QUORATE_CLIENTS_FILE_PAGER_H

#include <sqlite3.h>
#include <stdint.h>

enum { PAGER_JOURNAL_DELETE = 0, PAGER_JOURNAL_OFF = 2 };

/* The beginning of SQLite's struct Pager. */
struct pager {
    const sqlite3_vfs *vfs;
    uint8_t is_exclusive, journal_mode, uses_journal;
};

/* PATH and F are the arguments of an xOpen() that has returned. VFS: the first in SQLite's list.
 * NULL: they are not a pager's, or it has another layout. */
struct pager *pager_find(const sqlite3_vfs *vfs, const char *path, const sqlite3_file *f);

#endif
