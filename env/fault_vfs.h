/* fault_vfs: a layer on SQLite's default VFS that reports each access to the files of a data directory to
 * disk_faults. The WAL index (`-shm`) is left out: the node rebuilds it at each start.
 *
 * Threads: any. */
#ifndef QUORATE_ENV_FAULT_VFS_H
#define QUORATE_ENV_FAULT_VFS_H

#include "base/error.h"

struct disk_faults;
struct vfs_layer;

/* Creates a layer that owns FAULTS, which it also frees if it fails. Errors: Q_NOMEM, also if FAULTS is NULL.
 */
[[nodiscard]] int fault_vfs_new(struct disk_faults *faults, struct vfs_layer **ret_layer, struct error *e);
/* Frees the layer and its faults, as soon as its last file is closed. Accepts NULL. */
void fault_vfs_release(struct vfs_layer *layer);

#endif
