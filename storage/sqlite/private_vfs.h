/* private_vfs: lets one SQLite connection write to a database in WAL mode while the real writer continues. No
 * other connection sees its changes, and it can only roll them back.
 *
 * The connection gets a copy of the WAL index, so it sees one snapshot. Its locks are simulated, so it
 * neither waits for another connection nor blocks one. When its cache overflows, it *spills*: the pages that
 * SQLite appends to the WAL go to a temporary file instead.
 *
 * This VFS does not keep a checkpoint from overwriting the snapshot. The caller must hold the same snapshot
 * open on another connection (storage/transactions/pin.h).
 *
 * Threads: one at a time, together with its connection. */
#ifndef QUORATE_STORAGE_SQLITE_PRIVATE_VFS_H
#define QUORATE_STORAGE_SQLITE_PRIVATE_VFS_H

#include "storage/sqlite/vfs_layer.h"
#include "storage/sqlite/wal_index.h"

enum { PRIVATE_VFS_POLL_READS = 32 };

struct private_vfs;

/* UNDER and errors: as vfs_layer_new(). */
[[nodiscard]] int private_vfs_new(const char *under, struct private_vfs **ret_vfs, struct error *e);
/* Its connection must be closed already. Accepts NULL. */
void private_vfs_free(struct private_vfs *v);
const char *private_vfs_name(const struct private_vfs *v);

/* Makes the connection see SNAPSHOT, which is copied. Call before the connection is opened, and between its
 * transactions, unless it has spilled. Errors: Q_NOMEM. */
[[nodiscard]] int private_vfs_show(struct private_vfs *v, const struct wal_index *snapshot, struct error *e);
/* POLL is called once every PRIVATE_VFS_POLL_READS file reads. NULL removes the callback. */
void private_vfs_watch(struct private_vfs *v, void (*poll)(void *ctx), void *ctx);
/* The number of file reads since private_vfs_watch(). */
uint64_t private_vfs_reads(const struct private_vfs *v);
/* True once the connection has begun to spill. It cannot be shown another snapshot then. */
bool private_vfs_has_spilled(const struct private_vfs *v);
/* The size of the temporary file. */
uint64_t private_vfs_spilled_bytes(const struct private_vfs *v);

#endif
