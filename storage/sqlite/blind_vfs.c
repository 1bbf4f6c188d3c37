#include "storage/sqlite/blind_vfs.h"

#include "storage/sqlite/page_sum.h"

static int blind_read(sqlite3_file *file, void *p, int n, sqlite3_int64 offset)
{
    const struct vfs_layer_file *f = (struct vfs_layer_file *)(void *)file;
    const struct blind_vfs *v = (struct blind_vfs *)(void *)f->layer;

    return v->is_blind && n == PAGE_BYTES ? SQLITE_OK : f->below->pMethods->xRead(f->below, p, n, offset);
}

static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *ret_flags)
{
    struct vfs_layer *l = (struct vfs_layer *)(void *)vfs;

    return (flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) != 0
               ? vfs_layer_open(l, name, (struct vfs_layer_file *)(void *)file, flags, ret_flags)
               : vfs_layer_pass(l, name, file, flags, ret_flags);
}

int blind_vfs_new(const char *under, struct blind_vfs **ret_vfs, struct error *e)
{
    static const sqlite3_io_methods methods = {.xRead = blind_read};
    struct vfs_layer *layer;

    TRY(vfs_layer_new(sizeof **ret_vfs, under, "blind", open_file, sizeof(struct vfs_layer_file), &methods,
                      &layer, e));
    *ret_vfs = (struct blind_vfs *)(void *)layer;
    return 0;
}
