/* pager: gives access to the locking mode and the journal mode of SQLite's pager, which a VFS cannot query. A
 * PRAGMA without a schema sets them in all attached databases, but SQLite tells only the main database's
 * file.
 *
 * This is the only use of SQLite's private memory. The layout is the same in all releases from 3.32 to 3.54,
 * and pager_find() checks it. Use a pager only inside a VFS call from that pager. */
#ifndef QUORATE_CLIENTS_FILE_PAGER_H
#define QUORATE_CLIENTS_FILE_PAGER_H

#include <sqlite3.h>
#include <stdint.h>

enum { PAGER_JOURNAL_DELETE = 0, PAGER_JOURNAL_OFF = 2, PAGER_JOURNAL_WAL = 5 };

/* The beginning of SQLite's struct Pager. */
struct pager {
    const sqlite3_vfs *vfs;
    uint8_t is_exclusive, journal_mode, uses_journal, no_sync, full_sync, extra_sync, sync_flags,
        wal_sync_flags;
    /* While this is set, PRAGMA locking_mode leaves the pager alone. It has no other effect on a transaction
     * that has begun and only reads. */
    uint8_t is_temporary;
};

/* Returns the SQLite pager that has opened F. PATH and F are the arguments of an xOpen() that has returned,
 * and VFS is the head of SQLite's list of VFSs. Returns NULL if the file belongs to no pager, or if the
 * pager's memory layout is not the expected one. */
struct pager *pager_find(const sqlite3_vfs *vfs, const char *path, const sqlite3_file *f);

#endif
