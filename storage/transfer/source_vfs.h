/* source_vfs: an SQLite VFS that shows a read-only database as a writable one without a WAL, as the source of
 * a VACUUM INTO. For a read-only file, SQLite omits each CHECK, then treats the new table as a different
 * table, and renumbers its rowids.
 *
 * The first database that is opened on it is that source. Its name must be one that no file has, so that
 * SQLite finds no journal. Writes to it fail, and it is not locked. All other files are those of the VFS
 * below.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_TRANSFER_SOURCE_VFS_H
#define QUORATE_STORAGE_TRANSFER_SOURCE_VFS_H

#include "storage/sqlite/vfs_layer.h"

/* SOURCE is from connection_open_immutable(), and is kept. The caller calls vfs_layer_free(). UNDER and
 * errors: as vfs_layer_new(). */
[[nodiscard]] int source_vfs_new(const char *under, sqlite3 *source, struct vfs_layer **ret_vfs,
                                 struct error *e);

#endif
