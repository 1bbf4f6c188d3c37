/* temp_vfs: an SQLite VFS that keeps SQLite's temporary files beside the database. Without it they go to
 * $SQLITE_TMPDIR, /var/tmp, /tmp or the working directory: places that a container may not have, and whose
 * free space the node does not watch. SQLite spills there statement journals, sorts and materialized views.
 *
 * A temporary file is opened as PATH-temp-NUMBER with mode 0600, and SQLite's own VFS removes that name at
 * once. A name that is there after a power loss is removed when this VFS is made.
 *
 * Every file of a node passes this VFS, so it also refuses the writes of a host's extensions (pristine.h),
 * and the reads of a statement that must stop (read_stop.h).
 *
 * Threads: any number of connections, each used by one thread at a time. */
#ifndef QUORATE_STORAGE_SQLITE_TEMP_VFS_H
#define QUORATE_STORAGE_SQLITE_TEMP_VFS_H

#include "storage/sqlite/vfs_layer.h"

/* PATH is that of the database, and is made absolute now. The caller calls vfs_layer_free(). UNDER and
 * errors: as vfs_layer_new(). */
[[nodiscard]] int temp_vfs_new(const char *under, const char *path, struct vfs_layer **ret_vfs,
                               struct error *e);

#endif
