#include "storage/sqlite/private_vfs.h"

#include <assert.h>
#include <stdlib.h>

#include "base/object.h"
#include "storage/sqlite/idle_methods.h"
#include "storage/sqlite/wal_chain.h"

struct private_vfs {
    struct vfs_layer layer;
    struct wal_index index;
    void (*poll)(void *ctx);
    void *ctx;
    uint64_t reads; /* since private_vfs_watch() */

    /* The temporary file has the pages of the frames from FIRST_FRAME on, without their headers: only a
     * commit or a recovery would read those. */
    bool has_spilled;
    sqlite3_file *spill; /* NULL until the first page */
    uint64_t first_frame, spilled_bytes;
};

struct private_file {
    struct vfs_layer_file file;
    bool is_wal;
};

static struct private_vfs *vfs_of(sqlite3_file *f)
{
    return (struct private_vfs *)(void *)((struct vfs_layer_file *)(void *)f)->layer;
}

static bool is_wal(sqlite3_file *f)
{
    return ((struct private_file *)(void *)f)->is_wal;
}

/* True if the N bytes at AT of the WAL are the page of a frame. */
static bool is_page(int n, sqlite3_int64 at)
{
    return n == PAGE_BYTES && at == wal_frame_offset(wal_frame_at((uint64_t)at)) + WAL_FRAME_HEADER_BYTES;
}

static sqlite3_int64 spill_offset(const struct private_vfs *v, sqlite3_int64 at)
{
    return (sqlite3_int64)(wal_frame_at((uint64_t)at) - v->first_frame) * PAGE_BYTES;
}

static int read_watched(sqlite3_file *f, void *p, int n, sqlite3_int64 at)
{
    sqlite3_file *below = ((struct vfs_layer_file *)(void *)f)->below;
    struct private_vfs *v = vfs_of(f);

    if (++v->reads % PRIVATE_VFS_POLL_READS == 0 && v->poll != NULL) {
        v->poll(v->ctx);
    }
    if (v->spill == NULL || !is_wal(f) || wal_frame_at((uint64_t)at) < v->first_frame) {
        return below->pMethods->xRead(below, p, n, at);
    }
    return is_page(n, at) ? v->spill->pMethods->xRead(v->spill, p, n, spill_offset(v, at))
                          : SQLITE_IOERR_READ;
}

/* SQLite appends frames after those of the snapshot, or from the first if all of those are in the database
 * file. It overwrites only its own frames. */
static int write_aside(sqlite3_file *f, const void *p, int n, sqlite3_int64 at)
{
    struct private_vfs *v = vfs_of(f);
    uint64_t frame = wal_frame_at((uint64_t)at);

    if (!is_wal(f)) {
        return SQLITE_READONLY;
    }
    v->has_spilled = true;
    if (!is_page(n, at)) {
        bool commits = n == WAL_FRAME_HEADER_BYTES && wal_frame_commits(p);

        return commits ? SQLITE_READONLY : SQLITE_OK;
    }
    int rc = SQLITE_OK;
    if (v->spill == NULL) {
        v->first_frame = frame;
        rc = vfs_layer_open_temporary(v->layer.under, &v->spill);
    }
    if (rc != SQLITE_OK || frame < v->first_frame) {
        return rc != SQLITE_OK ? rc : SQLITE_IOERR_WRITE;
    }
    sqlite3_int64 offset = spill_offset(v, at);
    if ((uint64_t)offset >= v->spilled_bytes) {
        v->spilled_bytes = (uint64_t)offset + PAGE_BYTES;
    }
    return v->spill->pMethods->xWrite(v->spill, p, n, offset);
}

static int refuse_truncate(UNUSED sqlite3_file *f, UNUSED sqlite3_int64 size)
{
    return SQLITE_READONLY;
}

/* With more than a shared lock, SQLite would believe that this is the last connection. */
static int pretend_lock(UNUSED sqlite3_file *f, int level)
{
    return level > SQLITE_LOCK_SHARED ? SQLITE_BUSY : SQLITE_OK;
}

static int map_copy(sqlite3_file *f, int i, int bytes, int extend, void volatile **ret_region)
{
    struct private_vfs *v = vfs_of(f);

    if (extend != 0 && v->has_spilled && (size_t)i == v->index.regions && !wal_index_grow(&v->index)) {
        return SQLITE_IOERR_NOMEM;
    }
    bool there = bytes == WAL_INDEX_REGION_BYTES && (size_t)i < v->index.regions;

    *ret_region = there ? v->index.region[i] : NULL;
    return there ? SQLITE_OK : SQLITE_IOERR_SHMMAP;
}

/* Temporary files are the connection's own. */
static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct vfs_layer *layer = (struct vfs_layer *)(void *)vfs;

    if ((flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) == 0) {
        return vfs_layer_pass(layer, name, file, flags, ret_flags);
    }
    struct private_file *own = (struct private_file *)(void *)file;
    own->is_wal = (flags & SQLITE_OPEN_WAL) != 0;
    return vfs_layer_open(layer, name, &own->file, flags, ret_flags);
}

int private_vfs_new(const char *under, struct private_vfs **ret_vfs, struct error *e)
{
    static const sqlite3_io_methods own = {
        .xRead = read_watched,
        .xWrite = write_aside,
        .xTruncate = refuse_truncate,
        .xSync = idle_succeed,
        .xLock = pretend_lock,
        .xUnlock = idle_succeed,
        .xShmMap = map_copy,
        .xShmLock = idle_index_lock,
        .xShmBarrier = idle_barrier,
        .xShmUnmap = idle_succeed,
    };
    struct vfs_layer *layer;
    TRY(vfs_layer_new(sizeof(struct private_vfs), under, "private", open_file, sizeof(struct private_file),
                      &own, &layer, e));
    layer->vfs.xDelete = idle_delete;
    *ret_vfs = (struct private_vfs *)(void *)layer;
    return 0;
}

void private_vfs_free(struct private_vfs *v)
{
    if (v != NULL) {
        vfs_layer_close_temporary(v->spill);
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
    assert(!v->has_spilled);
    return wal_index_copy(&v->index, snapshot, e);
}

void private_vfs_watch(struct private_vfs *v, void (*poll)(void *ctx), void *ctx)
{
    v->poll = poll;
    v->ctx = ctx;
    v->reads = 0;
}

uint64_t private_vfs_reads(const struct private_vfs *v)
{
    return v->reads;
}

bool private_vfs_has_spilled(const struct private_vfs *v)
{
    return v->has_spilled;
}

uint64_t private_vfs_spilled_bytes(const struct private_vfs *v)
{
    return v->spilled_bytes;
}
