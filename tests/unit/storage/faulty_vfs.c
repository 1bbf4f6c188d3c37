#include "tests/unit/storage/faulty_vfs.h"

#include <errno.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stddef.h>

/* Files are those of the VFS below; only some of their methods are replaced, which databases and WALs have in
 * common. */
static sqlite3_vfs vfs, *under;
static sqlite3_io_methods database_methods, wal_methods;
static int (*original_read)(sqlite3_file *, void *, int, sqlite3_int64);
static int (*original_write)(sqlite3_file *, const void *, int, sqlite3_int64);
static int (*original_sync)(sqlite3_file *, int);
static int (*original_shm_map)(sqlite3_file *, int, int, int, void volatile **);
static atomic_int reads_left, write_rc, next_write_rc, next_database_write_rc, sync_rc, shm_rc, shm_errno;
static atomic_bool wal_dirty, ran_ahead, refuse_nameless;
static atomic_uint temporary_files, wal_writes, wal_syncs;

static int faulty_read(sqlite3_file *f, void *p, int n, sqlite3_int64 offset)
{
    if (reads_left > 0 && --reads_left == 0) {
        errno = EIO;
        return SQLITE_IOERR_READ;
    }
    return original_read(f, p, n, offset);
}

static int faulty_write(sqlite3_file *f, const void *p, int n, sqlite3_int64 offset)
{
    int next = atomic_exchange(&next_write_rc, SQLITE_OK), rc = next != SQLITE_OK ? next : write_rc;

    if (rc == SQLITE_OK && f->pMethods != &wal_methods) {
        rc = atomic_exchange(&next_database_write_rc, SQLITE_OK);
    }
    errno = (rc & 0xff) == SQLITE_FULL ? ENOSPC : EIO;
    if (f->pMethods == &wal_methods) {
        wal_dirty = true;
        wal_writes++;
    } else if (wal_dirty) {
        ran_ahead = true;
    }
    return rc != SQLITE_OK ? rc : original_write(f, p, n, offset);
}

static int faulty_sync(sqlite3_file *f, int flags)
{
    int rc = sync_rc;

    wal_syncs += f->pMethods == &wal_methods;
    errno = EIO;
    rc = rc != SQLITE_OK ? rc : original_sync(f, flags);
    if (rc == SQLITE_OK && f->pMethods == &wal_methods) {
        wal_dirty = false;
    }
    return rc;
}

static int faulty_shm_map(sqlite3_file *f, int page, int bytes, int extend, void volatile **ret_p)
{
    int rc = shm_rc;

    errno = shm_errno;
    return rc != SQLITE_OK ? rc : original_shm_map(f, page, bytes, extend, ret_p);
}

static int faulty_open(sqlite3_vfs *v, const char *name, sqlite3_file *f, int flags, int *ret_flags)
{
    if (name == NULL && refuse_nameless) {
        f->pMethods = NULL;
        errno = ENOENT;
        return SQLITE_CANTOPEN;
    }
    temporary_files += (flags & SQLITE_OPEN_DELETEONCLOSE) != 0;
    int rc = under->xOpen(under, name, f, flags, ret_flags);

    if (rc == SQLITE_OK && (flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL))) {
        sqlite3_io_methods *mine = (flags & SQLITE_OPEN_WAL) ? &wal_methods : &database_methods;

        original_read = f->pMethods->xRead;
        original_write = f->pMethods->xWrite;
        original_sync = f->pMethods->xSync;
        *mine = *f->pMethods;
        mine->xRead = faulty_read;
        mine->xWrite = faulty_write;
        mine->xSync = faulty_sync;
        if (flags & SQLITE_OPEN_MAIN_DB) {
            original_shm_map = f->pMethods->xShmMap;
            mine->xShmMap = faulty_shm_map;
        }
        f->pMethods = mine;
    }
    return rc;
}

void faulty_vfs_register(void)
{
    if (under != NULL) {
        return;
    }
    under = sqlite3_vfs_find(NULL);
    vfs = *under;
    vfs.pNext = NULL;
    vfs.zName = FAULTY_VFS;
    vfs.xOpen = faulty_open;
    sqlite3_vfs_register(&vfs, 0);
}

void faulty_vfs_fail_writes(int rc)
{
    write_rc = rc;
}

void faulty_vfs_fail_one_write(int rc)
{
    next_write_rc = rc;
}

void faulty_vfs_fail_one_database_write(int rc)
{
    next_database_write_rc = rc;
}

bool faulty_vfs_fail_read(int nth)
{
    return atomic_exchange(&reads_left, nth) == 0;
}

void faulty_vfs_fail_syncs(int rc)
{
    sync_rc = rc;
}

void faulty_vfs_fail_shared_memory(int rc, int errno_value)
{
    shm_errno = errno_value;
    shm_rc = rc;
}

unsigned faulty_vfs_wal_writes(void)
{
    return atomic_exchange(&wal_writes, 0);
}

unsigned faulty_vfs_wal_syncs(void)
{
    return atomic_exchange(&wal_syncs, 0);
}

bool faulty_vfs_wal_is_dirty(void)
{
    return wal_dirty;
}

bool faulty_vfs_database_ran_ahead(void)
{
    return atomic_exchange(&ran_ahead, false);
}

void faulty_vfs_refuse_nameless(bool set)
{
    refuse_nameless = set;
}

unsigned faulty_vfs_temporary_files(void)
{
    return atomic_exchange(&temporary_files, 0);
}
