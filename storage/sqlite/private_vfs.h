/* private_vfs: lets one SQLite connection change a database in WAL mode in its own memory, beside the real
 * writer.
 *
 * The connection gets a copy of the WAL index, so it sees one snapshot, and its locks are pretended, so it
 * waits for no connection and holds up none. Every write to the database or the WAL is refused: the
 * connection must not spill its cache, and can only roll back. Nothing here keeps a checkpoint from changing
 * what it reads: another connection, the pin, must hold the same snapshot.
 *
 * Threads: one at a time, together with its connection. */
#ifndef QUORATE_STORAGE_SQLITE_PRIVATE_VFS_H
#define QUORATE_STORAGE_SQLITE_PRIVATE_VFS_H

#include "storage/sqlite/vfs_layer.h"

struct private_vfs;

/* UNDER and errors: as vfs_layer_new(). */
int private_vfs_new(const char *under, struct private_vfs **ret_vfs, struct error *e);
/* Its connection is closed. NULL is fine. */
void private_vfs_free(struct private_vfs *v);
const char *private_vfs_name(const struct private_vfs *v);

/* Copies the WAL index of PIN, which has just begun to read; no connection may commit or begin the WAL anew
 * since then. Before the connection is opened, and between its transactions. Errors: SQLite's; Q_NOMEM. */
int private_vfs_copy(struct private_vfs *v, sqlite3 *pin, struct error *e);

#endif
