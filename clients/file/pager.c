#include "clients/file/pager.h"

#include <string.h>

enum { NEAR_BYTES = 4096, JOURNAL_MODES = 6 };

static bool is_just_before(const void *first, const void *second)
{
    return (uintptr_t)second - (uintptr_t)first - 32 < NEAR_BYTES;
}

/* Finds SQLite's private pager struct from the address of PATH, the file name that SQLite passed to the VFS.
 * SQLite puts these in one allocation, in order: the pager, its files, a pointer to the pager, four zero
 * bytes, and the path. */
struct pager *pager_find(const sqlite3_vfs *vfs, const char *path, const sqlite3_file *f)
{
    void *start;

    if (!is_just_before(f, path) || memcmp(path - 4, "\0\0\0", 4) != 0) {
        return NULL;
    }
    memcpy((void *)&start, path - 4 - sizeof start, sizeof start);
    if (!is_just_before(start, f)) {
        return NULL;
    }
    struct pager *p = start;
    while (vfs != NULL && vfs != p->vfs) {
        vfs = vfs->pNext;
    }
    bool has_modes = p->is_exclusive <= 1 && p->journal_mode < JOURNAL_MODES && p->uses_journal == 1;
    bool has_flags = p->no_sync <= 1 && p->full_sync <= 1 && p->extra_sync <= 1 &&
                     p->sync_flags == (p->no_sync ? 0 : SQLITE_SYNC_NORMAL) && p->is_temporary <= 1;
    return vfs != NULL && has_modes && has_flags ? p : NULL;
}
