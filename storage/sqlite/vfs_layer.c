#include "storage/sqlite/vfs_layer.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/shorten.h"
#include "storage/sqlite/extension_copy.h"
#include "storage/sqlite/pristine.h"

enum { TAKE_FAILURE = 0x51464c57 /* an opcode for sqlite3_file_control() that no other VFS has */ };

/* ---- forwarded methods ---- */

static sqlite3_vfs *under(sqlite3_vfs *vfs)
{
    return ((struct vfs_layer *)(void *)vfs)->under;
}

static int vfs_delete(sqlite3_vfs *vfs, const char *name, int sync_dir)
{
    return under(vfs)->xDelete(under(vfs), name, sync_dir);
}

static int vfs_access(sqlite3_vfs *vfs, const char *name, int flags, int *ret_answer)
{
    return under(vfs)->xAccess(under(vfs), name, flags, ret_answer);
}

static int vfs_full_pathname(sqlite3_vfs *vfs, const char *name, int n, char *ret_path)
{
    return under(vfs)->xFullPathname(under(vfs), name, n, ret_path);
}

static void *vfs_open_extension(sqlite3_vfs *vfs, const char *name)
{
    return extension_copy_is_needed() ? extension_copy_open(name) : under(vfs)->xDlOpen(under(vfs), name);
}

static int vfs_sleep(sqlite3_vfs *vfs, int us)
{
    return under(vfs)->xSleep(under(vfs), us);
}

static int vfs_last_error(sqlite3_vfs *vfs, int n, char *ret_text)
{
    return under(vfs)->xGetLastError != NULL ? under(vfs)->xGetLastError(under(vfs), n, ret_text) : 0;
}

static int vfs_current_time_ms(sqlite3_vfs *vfs, sqlite3_int64 *ret_ms)
{
    return under(vfs)->xCurrentTimeInt64(under(vfs), ret_ms);
}

static sqlite3_file *below(sqlite3_file *f)
{
    return ((struct vfs_layer_file *)(void *)f)->below;
}

static int file_close(sqlite3_file *f)
{
    return below(f)->pMethods->xClose(below(f));
}

static int errno_of(sqlite3_vfs *vfs)
{
    return vfs->xGetLastError != NULL ? vfs->xGetLastError(vfs, 0, NULL) : 0;
}

/* Records RC, the result of an operation on F, if it is a failure, and returns it. A failed sync is not
 * treated as a mere lack of space, because the data that it should have saved may be lost. A file below that
 * buffers writes (frame_buffer.h) may write, and fail, in a call of another kind. */
static int record_failure(const sqlite3_file *f, int rc, bool needs_space, const char *what)
{
    const struct vfs_layer_file *file = (const struct vfs_layer_file *)(const void *)f;
    struct file_failure *failure = file->layer->failure;
    sqlite3_vfs *u = file->layer->under;
    bool full = (rc & 0xff) == SQLITE_FULL;

    if (rc == SQLITE_OK || failure == NULL) {
        return rc;
    }
    int code = full ? ENOSPC : errno_of(u);
    failure->rc = rc;
    failure->failed_reads += rc == SQLITE_IOERR_READ || rc == SQLITE_IOERR_CORRUPTFS;
    failure->errno_value = code;
    failure->no_space =
        full || ((needs_space || rc == SQLITE_IOERR_WRITE) && (code == ENOSPC || code == EDQUOT));
    shorten_printf(failure->text, sizeof failure->text, "%s%s: %s", what,
                   file->name != NULL ? file->name : "a temporary file",
                   code != 0 ? strerror(code) : sqlite3_errstr(rc));
    return rc;
}

static int record_failure_at(const sqlite3_file *f, int rc, bool needs_space, const char *verb, int n,
                             sqlite3_int64 offset)
{
    char what[80];

    if (rc != SQLITE_OK) {
        shorten_printf(what, sizeof what, "%s of %d bytes at offset %lld of ", verb, n, (long long)offset);
        record_failure(f, rc, needs_space, what);
    }
    return rc;
}

static int file_read(sqlite3_file *f, void *p, int n, sqlite3_int64 offset)
{
    int rc = below(f)->pMethods->xRead(below(f), p, n, offset);

    return rc == SQLITE_IOERR_SHORT_READ ? rc : record_failure_at(f, rc, false, "read", n, offset);
}

static int file_write(sqlite3_file *f, const void *p, int n, sqlite3_int64 offset)
{
    return record_failure_at(f, below(f)->pMethods->xWrite(below(f), p, n, offset), true, "write", n, offset);
}

static int file_truncate(sqlite3_file *f, sqlite3_int64 size)
{
    return record_failure(f, below(f)->pMethods->xTruncate(below(f), size), true, "truncation of ");
}

static int file_sync(sqlite3_file *f, int flags)
{
    return record_failure(f, below(f)->pMethods->xSync(below(f), flags), false, "sync of ");
}

static int file_file_size(sqlite3_file *f, sqlite3_int64 *ret_size)
{
    return record_failure(f, below(f)->pMethods->xFileSize(below(f), ret_size), false, "size of ");
}

static int file_lock(sqlite3_file *f, int level)
{
    return below(f)->pMethods->xLock(below(f), level);
}

static int file_unlock(sqlite3_file *f, int level)
{
    return below(f)->pMethods->xUnlock(below(f), level);
}

static int file_check_lock(sqlite3_file *f, int *ret_answer)
{
    return below(f)->pMethods->xCheckReservedLock(below(f), ret_answer);
}

static int file_control(sqlite3_file *f, int op, void *p)
{
    struct file_failure *failure = ((struct vfs_layer_file *)(void *)f)->layer->failure;

    if (op != TAKE_FAILURE || failure == NULL) {
        return below(f)->pMethods->xFileControl(below(f), op, p);
    }
    *(struct file_failure *)p = *failure;
    failure->rc = SQLITE_OK;
    failure->no_space = false;
    return SQLITE_OK;
}

bool vfs_layer_take_failure(sqlite3 *db, struct file_failure *ret_failure)
{
    return sqlite3_file_control(db, "main", TAKE_FAILURE, ret_failure) == SQLITE_OK;
}

static int file_sector_size(sqlite3_file *f)
{
    return below(f)->pMethods->xSectorSize(below(f));
}

static int file_characteristics(sqlite3_file *f)
{
    return below(f)->pMethods->xDeviceCharacteristics(below(f));
}

static int file_shm_map(sqlite3_file *f, int page, int page_bytes, int extend, void volatile **ret_p)
{
    int rc = below(f)->pMethods->xShmMap(below(f), page, page_bytes, extend, ret_p);
    bool failed = (rc & 0xff) == SQLITE_IOERR || (rc & 0xff) == SQLITE_CANTOPEN;

    return failed ? record_failure(f, rc, true, "shared memory of ") : rc;
}

static int file_shm_lock(sqlite3_file *f, int offset, int n, int flags)
{
    return below(f)->pMethods->xShmLock(below(f), offset, n, flags);
}

static void file_shm_barrier(sqlite3_file *f)
{
    below(f)->pMethods->xShmBarrier(below(f));
}

static int file_shm_unmap(sqlite3_file *f, int delete_flag)
{
    return below(f)->pMethods->xShmUnmap(below(f), delete_flag);
}

/* ---- files ---- */

/* Returns the methods of a file with shared memory: those of OWN, and forwarding ones for the rest. */
static sqlite3_io_methods methods(const sqlite3_io_methods *own)
{
#define PICK(method, passing) .method = own->method != NULL ? own->method : (passing)
    return (sqlite3_io_methods){
        .iVersion = 2, /* a file of version 3 can be mapped into memory: then no layer would see its reads */
        PICK(xClose, file_close),
        PICK(xRead, file_read),
        PICK(xWrite, file_write),
        PICK(xTruncate, file_truncate),
        PICK(xSync, file_sync),
        PICK(xFileSize, file_file_size),
        PICK(xLock, file_lock),
        PICK(xUnlock, file_unlock),
        PICK(xCheckReservedLock, file_check_lock),
        PICK(xFileControl, file_control),
        PICK(xSectorSize, file_sector_size),
        PICK(xDeviceCharacteristics, file_characteristics),
        PICK(xShmMap, file_shm_map),
        PICK(xShmLock, file_shm_lock),
        PICK(xShmBarrier, file_shm_barrier),
        PICK(xShmUnmap, file_shm_unmap),
    };
#undef PICK
}

static void restrict_to_owner(const char *path)
{
    struct stat st;

    if (stat(path, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
        (void)chmod(path, st.st_mode & S_IRWXU);
    }
}

/* Makes the database accessible only to its owner. SQLite itself creates a file that all users may read (mode
 * 0644), and gives its WAL and shared memory files the same mode. Does nothing unless VFS is one of SQLite's
 * own Unix VFSs. Errors are left to SQLite, which opens the same file next. */
static void make_private(const sqlite3_vfs *vfs, const char *path)
{
    static const char *const beside[] = {"", "-wal", "-shm", "-journal"};
    char name[4096 + 16];

    if (vfs == NULL || strncmp(vfs->zName, "unix", 4) != 0) {
        return;
    }
    /* Only a file that is made here is opened: to close any other would drop SQLite's locks on it. */
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)fchmod(fd, 0600); /* whatever the umask of the program is */
        close(fd);
        return;
    }
    for (unsigned i = 0; i < sizeof beside / sizeof beside[0]; i++) {
        if ((size_t)snprintf(name, sizeof name, "%s%s", path, beside[i]) < sizeof name) {
            restrict_to_owner(name);
        }
    }
}

int vfs_layer_pass(struct vfs_layer *l, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    if (name != NULL && (flags & SQLITE_OPEN_MAIN_DB) != 0 && (flags & SQLITE_OPEN_CREATE) != 0) {
        make_private(l->under, name);
    }
    return l->under->xOpen(l->under, name, file, flags, ret_flags);
}

int vfs_layer_open(struct vfs_layer *l, const char *name, struct vfs_layer_file *file, int flags,
                   int *ret_flags)
{
    sqlite3_file *b = (sqlite3_file *)(void *)((char *)file + l->file_bytes);

    file->base.pMethods = NULL;
    file->below = b;
    file->layer = l;
    file->name = name;
    b->pMethods = NULL;
    int rc = vfs_layer_pass(l, name, b, flags, ret_flags);
    if (b->pMethods != NULL) {
        bool shared_memory = b->pMethods->iVersion >= 2 && b->pMethods->xShmMap != NULL;
        file->base.pMethods = shared_memory ? &l->with_shared_memory : &l->without;
    }
    return record_failure(&file->base, rc, (flags & SQLITE_OPEN_CREATE) != 0, "opening of ");
}

int vfs_layer_open_temporary(sqlite3_vfs *vfs, sqlite3_file **ret_file)
{
    sqlite3_file *file = calloc(1, (size_t)vfs->szOsFile);
    int flags = SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE |
                SQLITE_OPEN_EXCLUSIVE | SQLITE_OPEN_DELETEONCLOSE;
    int rc = file != NULL ? vfs->xOpen(vfs, NULL, file, flags, &flags) : SQLITE_IOERR_NOMEM;

    if (rc == SQLITE_OK) {
        *ret_file = file;
    } else {
        vfs_layer_close_temporary(file);
    }
    return rc;
}

void vfs_layer_close_temporary(sqlite3_file *file)
{
    if (file != NULL && file->pMethods != NULL) {
        file->pMethods->xClose(file);
    }
    free(file);
}

/* Returns a layer on the VFS NAME that is neither named nor registered, or NULL after an error. */
static struct vfs_layer *new_layer(size_t bytes, const char *name, vfs_layer_opens *open, size_t file_bytes,
                                   struct error *e)
{
    sqlite3_vfs *u = pristine_find_vfs(name);
    struct vfs_layer *l = u != NULL ? calloc(1, bytes) : NULL;

    if (u == NULL) {
        error_set(e, Q_NOT_FOUND, "there is no SQLite VFS named %s", name != NULL ? name : "(default)");
        return NULL;
    }
    if (l == NULL) {
        error_set(e, Q_NOMEM, "out of memory");
        return NULL;
    }
    l->under = u;
    l->file_bytes = file_bytes;
    l->vfs = (sqlite3_vfs){
        .iVersion = 2,
        .szOsFile = (int)file_bytes + u->szOsFile,
        .mxPathname = u->mxPathname,
        .zName = l->name,
        .xOpen = open,
        .xDelete = vfs_delete,
        .xAccess = vfs_access,
        .xFullPathname = vfs_full_pathname,
        .xDlOpen = vfs_open_extension,
        /* These go directly to the VFS below. SQLite takes its randomness from the default VFS. */
        .xDlError = u->xDlError,
        .xDlSym = u->xDlSym,
        .xDlClose = u->xDlClose,
        .xRandomness = u->xRandomness,
        .xSleep = vfs_sleep,
        .xGetLastError = vfs_last_error,
        .xCurrentTimeInt64 = vfs_current_time_ms,
    };
    return l;
}

/* Frees L after an error. */
static int register_layer(struct vfs_layer *l, struct vfs_layer **ret_layer, struct error *e)
{
    l->sqlite = dispatch_current();
    if (sqlite3_vfs_register(&l->vfs, 0) != SQLITE_OK) {
        error_set(e, Q_NOMEM, "SQLite cannot register the VFS %s", l->name);
        free(l);
        return Q_NOMEM;
    }
    *ret_layer = l;
    return 0;
}

int vfs_layer_new(size_t bytes, const char *name, const char *kind, vfs_layer_opens *open, size_t file_bytes,
                  const sqlite3_io_methods *own, struct vfs_layer **ret_layer, struct error *e)
{
    struct vfs_layer *l = new_layer(bytes, name, open, file_bytes, e);

    if (l == NULL) {
        return (int)e->code;
    }
    /* The address is unique among the live objects. */
    snprintf(l->name, sizeof l->name, "quorate-%s-%p", kind, (void *)l);
    l->with_shared_memory = l->without = methods(own);
    l->without.iVersion = 1;
    return register_layer(l, ret_layer, e);
}

void vfs_layer_free(struct vfs_layer *l)
{
    if (l != NULL) {
        WITH_SQLITE(l->sqlite);
        sqlite3_vfs_unregister(&l->vfs);
        free(l);
    }
}

/* ---- a bridge ---- */

static int bridge_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    return under(vfs)->xOpen(under(vfs), name, file, flags, ret_flags);
}

int vfs_layer_new_bridge(const char *name, struct vfs_layer **ret_layer, struct error *e)
{
    WITH_SQLITE(LINKED_SQLITE);
    struct vfs_layer *l = new_layer(sizeof *l, name, bridge_open, 0, e);

    if (l == NULL) {
        return (int)e->code;
    }
    snprintf(l->name, sizeof l->name, "%s", name);
    dispatch_select(LOADED_SQLITE);
    return register_layer(l, ret_layer, e);
}

/* ---- a clock ---- */

/* The Julian day that SQLite counts from, in ms before 1970, and the last ms of the year 9999. */
constexpr int64_t JULIAN_MS_OF_1970 = 210866760000000;
constexpr uint64_t UNIX_MS_MAX = 253402300799999;

struct clock {
    struct vfs_layer layer;
    sqlite3_int64 julian_ms;
    struct file_failure failure;
};

static int clock_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    return vfs_layer_open((struct vfs_layer *)(void *)vfs, name, (struct vfs_layer_file *)(void *)file, flags,
                          ret_flags);
}

static int clock_time(sqlite3_vfs *vfs, sqlite3_int64 *ret_ms)
{
    const struct clock *c = (struct clock *)(void *)vfs;

    *ret_ms = c->julian_ms;
    return SQLITE_OK;
}

void vfs_layer_set_clock(struct vfs_layer *clock, uint64_t time_ms)
{
    struct clock *c = (struct clock *)(void *)clock;

    c->julian_ms = JULIAN_MS_OF_1970 + (sqlite3_int64)(time_ms < UNIX_MS_MAX ? time_ms : UNIX_MS_MAX);
}

int vfs_layer_new_clock(const char *under, struct vfs_layer **ret_layer, struct error *e)
{
    static const sqlite3_io_methods same = {.iVersion = 0};
    TRY(vfs_layer_new(sizeof(struct clock), under, "clock", clock_open, sizeof(struct vfs_layer_file), &same,
                      ret_layer, e));
    (*ret_layer)->vfs.xCurrentTimeInt64 = clock_time;
    (*ret_layer)->failure = &((struct clock *)(void *)*ret_layer)->failure;
    vfs_layer_set_clock(*ret_layer, 0);
    return 0;
}
