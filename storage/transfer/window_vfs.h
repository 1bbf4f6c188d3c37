/* window_vfs: an SQLite VFS that reads a database in large pieces while SQLite asks for pages that are close
 * to each other. PRAGMA integrity_check walks each tree backwards, and the kernel reads ahead only forwards:
 * in a file that is not in memory, each page would wait for the disk.
 *
 * No other connection or process may write a database while it is open here. All other files are those of the
 * VFS below.
 *
 * Threads: any number of connections, each used by one thread at a time. */
#ifndef QUORATE_STORAGE_TRANSFER_WINDOW_VFS_H
#define QUORATE_STORAGE_TRANSFER_WINDOW_VFS_H

#include "storage/sqlite/vfs_layer.h"

/* The caller calls vfs_layer_free(). UNDER and errors: as vfs_layer_new(). */
[[nodiscard]] int window_vfs_new(const char *under, struct vfs_layer **ret_vfs, struct error *e);

#endif
