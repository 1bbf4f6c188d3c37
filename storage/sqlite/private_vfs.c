#include "storage/sqlite/private_vfs.h"

#include "base/object.h"

struct private_vfs {
    struct vfs_layer layer;
    struct wal_index index;
    void (*look)(void *ctx);
    void *ctx;
    unsigned reads; /* since private_vfs_watch() */
};

static struct private_vfs *vfs_of(sqlite3_file *f)
{
    return (struct private_vfs *)(void *)((struct vfs_layer_file *)(void *)f)->layer;
}

static int read_watched(sqlite3_file *f, void *p, int n, sqlite3_int64 at)
{
    sqlite3_file *below = ((struct vfs_layer_file *)(void *)f)->below;
    struct private_vfs *v = vfs_of(f);

    if (v->look != NULL && ++v->reads % PRIVATE_VFS_LOOK_READS == 0) {
        v->look(v->ctx);
    }
    return below->pMethods->xRead(below, p, n, at);
}

static int refuse_write(UNUSED sqlite3_file *f, UNUSED const void *p, UNUSED int n, UNUSED sqlite3_int64 at)
{
    return SQLITE_READONLY;
}

static int refuse_truncate(UNUSED sqlite3_file *f, UNUSED sqlite3_int64 size)
{
    return SQLITE_READONLY;
}

static int do_nothing(UNUSED sqlite3_file *f, UNUSED int flags)
{
    return SQLITE_OK;
}

/* With more than a shared lock, SQLite would believe that this is the last connection. */
static int pretend_lock(UNUSED sqlite3_file *f, int level)
{
    return level > SQLITE_LOCK_SHARED ? SQLITE_BUSY : SQLITE_OK;
}

static int pretend_index_lock(UNUSED sqlite3_file *f, UNUSED int at, UNUSED int n, UNUSED int flags)
{
    return SQLITE_OK;
}

static void no_barrier(UNUSED sqlite3_file *f)
{
}

static int map_copy(sqlite3_file *f, int i, int bytes, UNUSED int extend, void volatile **ret_region)
{
    const struct private_vfs *v = vfs_of(f);
    bool there = bytes == WAL_INDEX_REGION_BYTES && (size_t)i < v->index.regions;

    *ret_region = there ? v->index.region[i] : NULL;
    return there ? SQLITE_OK : SQLITE_IOERR_SHMMAP;
}

/* Temporary files are the connection's own. */
static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct vfs_layer *layer = (struct vfs_layer *)(void *)vfs;

    return (flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) != 0
               ? vfs_layer_open(layer, name, (struct vfs_layer_file *)(void *)file, flags, ret_flags)
               : vfs_layer_pass(layer, name, file, flags, ret_flags);
}

static int delete_nothing(UNUSED sqlite3_vfs *vfs, UNUSED const char *name, UNUSED int sync_dir)
{
    return SQLITE_OK;
}

int private_vfs_new(const char *under, struct private_vfs **ret_vfs, struct error *e)
{
    static const sqlite3_io_methods own = {
        .xRead = read_watched,
        .xWrite = refuse_write,
        .xTruncate = refuse_truncate,
        .xSync = do_nothing,
        .xLock = pretend_lock,
        .xUnlock = do_nothing,
        .xShmMap = map_copy,
        .xShmLock = pretend_index_lock,
        .xShmBarrier = no_barrier,
        .xShmUnmap = do_nothing,
    };
    struct vfs_layer *layer;
    TRY(vfs_layer_new(sizeof(struct private_vfs), under, "private", open_file, sizeof(struct vfs_layer_file),
                      &own, &layer, e));
    layer->vfs.xDelete = delete_nothing;
    *ret_vfs = (struct private_vfs *)(void *)layer;
    return 0;
}

void private_vfs_free(struct private_vfs *v)
{
    if (v != NULL) {
        wal_index_close(&v->index);
        vfs_layer_free(&v->layer);
    }
}

const char *private_vfs_name(const struct private_vfs *v)
{
    return v->layer.name;
}

int private_vfs_show(struct private_vfs *v, const struct wal_index *snapshot, struct error *e)
{
    return wal_index_copy(&v->index, snapshot, e);
}

void private_vfs_watch(struct private_vfs *v, void (*look)(void *ctx), void *ctx)
{
    v->look = look;
    v->ctx = ctx;
    v->reads = 0;
}
