/* blind_vfs: an SQLite VFS for one connection, which can leave out reads of pages. SQLite reads a page before
 * it replaces it, also if nothing of the old content stays.
 *
 * Threads: those of the connection. */
#ifndef QUORATE_STORAGE_SQLITE_BLIND_VFS_H
#define QUORATE_STORAGE_SQLITE_BLIND_VFS_H

#include "storage/sqlite/vfs_layer.h"

struct blind_vfs {
    struct vfs_layer layer;
    bool is_blind; /* while it is true, a read of one page succeeds and leaves the buffer as it is */
};

/* The caller frees the layer. UNDER and errors: as vfs_layer_new(). */
[[nodiscard]] int blind_vfs_new(const char *under, struct blind_vfs **ret_vfs, struct error *e);

#endif
