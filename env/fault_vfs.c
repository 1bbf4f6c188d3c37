#include "env/fault_vfs.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "env/disk_faults.h"
#include "env/unsynced.h"
#include "storage/sqlite/vfs_layer.h"

struct fault_vfs {
    struct vfs_layer layer;
    struct disk_faults *faults;
    atomic_uint users; /* the owner, and the open files: a spare file may outlive the env (held_files.h) */
};

struct fault_file {
    struct vfs_layer_file layer;
    struct disk_faults *faults;
    struct unsynced_file *held; /* NULL for a temporary file */
    bool is_temporary;
    bool syncs_dir; /* true until the first sync of a new WAL or journal, at which SQLite syncs its directory
                     */
    char *path;
};

static struct fault_file *file_of(sqlite3_file *f)
{
    return (struct fault_file *)(void *)f;
}

/* SQLite resolves symbolic links. Returns NAME with the data directory as the node spells it, or NULL if it
 * is outside. */
static const char *own_path(const struct fault_vfs *v, const char *name, char ret_path[PATH_MAX])
{
    const char *dir = disk_faults_dir(v->faults);
    size_t n = name != NULL && realpath(dir, ret_path) != NULL ? strlen(ret_path) : 0;

    return n > 0 && strncmp(name, ret_path, n) == 0 && name[n] == '/' &&
                   snprintf(ret_path, PATH_MAX, "%s%s", dir, name + n) < PATH_MAX
               ? ret_path
               : NULL;
}

static struct disk_access access_to(sqlite3_file *f, enum disk_access_kind kind, sqlite3_int64 offset)
{
    const struct fault_file *file = file_of(f);
    sqlite3_int64 size = 0;

    if (file->held == NULL && kind != DISK_ACCESS_READ) {
        (void)file->layer.below->pMethods->xFileSize(file->layer.below, &size); /* else it counts as empty */
    }
    return (struct disk_access){.kind = kind,
                                .path = file->path,
                                .fd = file->held != NULL ? unsynced_descriptor(file->held) : -1,
                                .size = (uint64_t)size,
                                .offset = (uint64_t)offset};
}

static bool begin_directory_sync(struct disk_faults *faults, const char *file_path)
{
    char copy[PATH_MAX];

    snprintf(copy, sizeof copy, "%s", file_path);
    return disk_faults_begin(faults,
                             &(struct disk_access){.kind = DISK_ACCESS_SYNC_DIR, .path = dirname(copy)});
}

static int file_read(sqlite3_file *f, void *p, int n, sqlite3_int64 offset)
{
    sqlite3_file *b = file_of(f)->layer.below;
    struct disk_access access = access_to(f, DISK_ACCESS_READ, offset);
    int rc = b->pMethods->xRead(b, p, n, offset);

    return disk_faults_begin(file_of(f)->faults, &access) ? rc : SQLITE_IOERR_READ;
}

static int file_write(sqlite3_file *f, const void *p, int n, sqlite3_int64 offset)
{
    sqlite3_file *b = file_of(f)->layer.below;
    struct disk_access access = access_to(f, DISK_ACCESS_WRITE, offset);

    access.parts = &(struct iovec){(void *)(uintptr_t)p, (size_t)n};
    access.count = 1;
    if (!disk_faults_begin(file_of(f)->faults, &access)) {
        return errno == ENOSPC ? SQLITE_FULL : SQLITE_IOERR_WRITE;
    }
    int rc = b->pMethods->xWrite(b, p, n, offset);
    disk_faults_end(&access, rc == SQLITE_OK);
    return rc;
}

static int file_truncate(sqlite3_file *f, sqlite3_int64 size)
{
    sqlite3_file *b = file_of(f)->layer.below;
    struct disk_access access = access_to(f, DISK_ACCESS_TRUNCATE, size);
    int rc = disk_faults_begin(file_of(f)->faults, &access) ? b->pMethods->xTruncate(b, size)
                                                            : SQLITE_IOERR_TRUNCATE;

    disk_faults_end(&access, rc == SQLITE_OK);
    return rc;
}

static int file_sync(sqlite3_file *f, int flags)
{
    struct fault_file *file = file_of(f);
    struct disk_access access = access_to(f, DISK_ACCESS_SYNC, 0);

    if (!disk_faults_begin(file->faults, &access) ||
        (file->syncs_dir && !begin_directory_sync(file->faults, file->path))) {
        return SQLITE_IOERR_FSYNC;
    }
    file->syncs_dir = false;
    return file->layer.below->pMethods->xSync(file->layer.below, flags);
}

static int file_close(sqlite3_file *f)
{
    struct fault_file *file = file_of(f);

    if (file->is_temporary) {
        (void)file_truncate(f, 0); /* only to give its space back to a full disk */
    }
    int rc = file->layer.below->pMethods->xClose(file->layer.below);
    disk_faults_release(file->faults, file->held);
    free(file->path);
    f->pMethods = NULL;
    fault_vfs_release(file->layer.layer);
    return rc;
}

static const sqlite3_io_methods methods = {
    .xClose = file_close,
    .xRead = file_read,
    .xWrite = file_write,
    .xTruncate = file_truncate,
    .xSync = file_sync,
};

static int open_own(struct fault_vfs *v, const char *name, struct fault_file *f, int flags, int *ret_flags)
{
    struct disk_access creation = {.kind = DISK_ACCESS_CREATE, .path = f->path};
    bool creates = (flags & SQLITE_OPEN_CREATE) != 0 && !f->is_temporary && access(name, F_OK) != 0;

    if (creates && !disk_faults_begin(v->faults, &creation)) {
        return SQLITE_CANTOPEN;
    }
    creates = creates && access(name, F_OK) != 0; /* another thread may have been faster */
    int rc = vfs_layer_open(&v->layer, name, &f->layer, flags, ret_flags), failure = errno;
    creates = creates && access(name, F_OK) == 0;
    disk_faults_end(&creation, creates);
    if (rc == SQLITE_OK && !f->is_temporary) {
        f->held = disk_faults_hold(v->faults, f->path);
        failure = errno;
        /* Without it a sync would go unnoticed, and a power cut would drop too much. */
        if (f->held == NULL) {
            f->layer.below->pMethods->xClose(f->layer.below);
            f->layer.base.pMethods = NULL;
            rc = SQLITE_CANTOPEN;
        }
    }
    errno = failure;
    return rc;
}

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    enum { JOURNALS = SQLITE_OPEN_WAL | SQLITE_OPEN_MAIN_JOURNAL | SQLITE_OPEN_SUPER_JOURNAL };
    struct fault_vfs *v = (struct fault_vfs *)(void *)vfs;
    struct fault_file *f = file_of(file);
    char path[PATH_MAX];

    if (own_path(v, name, path) == NULL) {
        return vfs_layer_pass(&v->layer, name, file, flags, ret_flags);
    }
    *f = (struct fault_file){.faults = v->faults,
                             .is_temporary = (flags & SQLITE_OPEN_DELETEONCLOSE) != 0,
                             .syncs_dir = (flags & SQLITE_OPEN_CREATE) != 0 && (flags & JOURNALS) != 0,
                             .path = strdup(path)};
    int rc = f->path != NULL ? open_own(v, name, f, flags, ret_flags) : SQLITE_IOERR_NOMEM;
    if (file->pMethods == NULL) {
        free(f->path);
    } else {
        atomic_fetch_add(&v->users, 1);
    }
    return rc;
}

static int vfs_delete(sqlite3_vfs *vfs, const char *name, int sync_dir)
{
    struct fault_vfs *v = (struct fault_vfs *)(void *)vfs;
    char path[PATH_MAX];
    struct disk_access access = {.kind = DISK_ACCESS_DELETE, .path = own_path(v, name, path)};

    if (access.path != NULL && !disk_faults_begin(v->faults, &access)) {
        return SQLITE_IOERR_DELETE;
    }
    int rc = v->layer.under->xDelete(v->layer.under, name, sync_dir);
    disk_faults_end(&access, rc == SQLITE_OK);
    bool has_synced = rc == SQLITE_OK && access.path != NULL && sync_dir != 0;
    return has_synced && !begin_directory_sync(v->faults, path) ? SQLITE_IOERR_DIR_FSYNC : rc;
}

int fault_vfs_new(struct disk_faults *faults, struct vfs_layer **ret_layer, struct error *e)
{
    int rv = faults == NULL ? error_set(e, Q_NOMEM, "out of memory for the disk faults")
                            : vfs_layer_new(sizeof(struct fault_vfs), NULL, "faults", vfs_open,
                                            sizeof(struct fault_file), &methods, ret_layer, e);

    if (rv != 0) {
        disk_faults_free(faults);
        return rv;
    }
    struct fault_vfs *v = (struct fault_vfs *)(void *)*ret_layer;
    v->layer.vfs.xDelete = vfs_delete;
    v->faults = faults;
    atomic_init(&v->users, 1);
    return 0;
}

void fault_vfs_release(struct vfs_layer *layer)
{
    struct fault_vfs *v = (struct fault_vfs *)(void *)layer;

    if (v != NULL && atomic_fetch_sub(&v->users, 1) == 1) {
        disk_faults_free(v->faults);
        vfs_layer_free(layer);
    }
}
