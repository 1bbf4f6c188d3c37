#include "storage/sqlite/private_vfs.h"

#include <stdlib.h>

#include "base/buf.h"
#include "base/object.h"
#include "storage/sqlite/sql_error.h"

/* The WAL index (https://www.sqlite.org/walformat.html), in the machine's byte order. */
enum {
    REGION_BYTES = 32768,
    REGION_FRAMES = 4096,
    HEADER_BYTES = 136, /* at the beginning of the first region, in place of some frames */
    HEADER_FRAMES = HEADER_BYTES / 4,
    LAST_FRAME_AT = 16,
    SALTS_AT = 32, /* they change when the WAL begins anew */
    SALTS_BYTES = 8,
};

struct private_vfs {
    struct vfs_layer layer;
    uint8_t **region; /* SQLite keeps their addresses, so none is freed before the end */
    size_t regions, cap;
    size_t full; /* regions that cannot change before the WAL begins anew, and need no further copy */
};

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

/* With more than a shared lock SQLite would take itself for the last connection. */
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
    const struct private_vfs *v = (struct private_vfs *)(void *)((struct vfs_layer_file *)(void *)f)->layer;
    bool there = bytes == REGION_BYTES && (size_t)i < v->regions;

    *ret_region = there ? v->region[i] : NULL;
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
    int rc = vfs_layer_new(sizeof(struct private_vfs), under, "private", open_file,
                           sizeof(struct vfs_layer_file), &own, &layer, e);

    if (rc == 0) {
        layer->vfs.xDelete = delete_nothing;
        *ret_vfs = (struct private_vfs *)(void *)layer;
    }
    return rc;
}

void private_vfs_free(struct private_vfs *v)
{
    if (v != NULL) {
        while (v->regions > 0) {
            free(v->region[--v->regions]);
        }
        free((void *)v->region);
        vfs_layer_free(&v->layer);
    }
}

const char *private_vfs_name(const struct private_vfs *v)
{
    return v->layer.name;
}

/* Returns SQLite's code. */
static int copy_region(struct private_vfs *v, sqlite3_file *file, size_t i, size_t bytes)
{
    void volatile *real = NULL;
    int rc = file->pMethods->xShmMap(file, (int)i, REGION_BYTES, 0, &real);

    if (rc != SQLITE_OK || real == NULL) {
        return rc != SQLITE_OK ? rc : SQLITE_IOERR_SHMMAP;
    }
    if (i == v->regions) {
        if (!array_grow((void *)&v->region, v->regions, &v->cap, sizeof *v->region) ||
            (v->region[i] = calloc(1, REGION_BYTES)) == NULL) {
            return SQLITE_NOMEM;
        }
        v->regions++;
    }
    memcpy(v->region[i], (const void *)(uintptr_t)real, bytes);
    return SQLITE_OK;
}

int private_vfs_copy(struct private_vfs *v, sqlite3 *pin, struct error *e)
{
    uint8_t salts[SALTS_BYTES] = {0};
    sqlite3_file *file = NULL;
    uint32_t frames = 0;
    int rc = sqlite3_file_control(pin, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&file);

    if (v->regions > 0) {
        memcpy(salts, v->region[0] + SALTS_AT, sizeof salts);
    }
    rc = rc == SQLITE_OK ? copy_region(v, file, 0, HEADER_BYTES) : rc;
    if (rc == SQLITE_OK) {
        v->full = memcmp(salts, v->region[0] + SALTS_AT, sizeof salts) == 0 ? v->full : 0;
        memcpy(&frames, v->region[0] + LAST_FRAME_AT, sizeof frames);
    }
    size_t last = ((size_t)frames + HEADER_FRAMES - 1) / REGION_FRAMES;
    for (size_t i = v->full; rc == SQLITE_OK && i <= last; i++) {
        rc = copy_region(v, file, i, REGION_BYTES);
    }
    v->full = rc == SQLITE_OK ? last : 0;
    return rc == SQLITE_OK ? 0 : sql_error(NULL, rc, "copying the index of the WAL", e);
}
