/* idle_methods: methods of an SQLite VFS and its files that do nothing, for files that no other connection
 * sees, or that are not stored. */
#ifndef QUORATE_STORAGE_SQLITE_IDLE_METHODS_H
#define QUORATE_STORAGE_SQLITE_IDLE_METHODS_H

#include "base/object.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/vfs_layer.h"

static inline int idle_close(UNUSED sqlite3_file *f)
{
    return SQLITE_OK;
}

static inline int idle_truncate(UNUSED sqlite3_file *f, UNUSED sqlite3_int64 size)
{
    return SQLITE_OK;
}

/* Serves as xSync, xLock, xUnlock and xShmUnmap. */
static inline int idle_succeed(UNUSED sqlite3_file *f, UNUSED int flags)
{
    return SQLITE_OK;
}

static inline int idle_size(UNUSED sqlite3_file *f, sqlite3_int64 *ret_size)
{
    *ret_size = 0;
    return SQLITE_OK;
}

static inline int idle_check_lock(UNUSED sqlite3_file *f, int *ret_is_locked)
{
    *ret_is_locked = 0;
    return SQLITE_OK;
}

static inline int idle_control(UNUSED sqlite3_file *f, UNUSED int op, UNUSED void *p)
{
    return SQLITE_NOTFOUND;
}

static inline int idle_sector_size(UNUSED sqlite3_file *f)
{
    return PAGE_BYTES;
}

static inline int idle_index_lock(UNUSED sqlite3_file *f, UNUSED int at, UNUSED int n, UNUSED int flags)
{
    return SQLITE_OK;
}

static inline void idle_barrier(UNUSED sqlite3_file *f)
{
}

static inline int idle_delete(UNUSED sqlite3_vfs *vfs, UNUSED const char *name, UNUSED int sync_dir)
{
    return SQLITE_OK;
}

static inline int idle_access(UNUSED sqlite3_vfs *vfs, UNUSED const char *name, UNUSED int flags,
                              int *ret_exists)
{
    *ret_exists = 0;
    return SQLITE_OK;
}

#endif
