/* speculative_vfs: shows one SQLite connection the database as it will be: the stored pages, and above them a
 * layer of pages for each transaction that the connection has committed since. No other connection sees
 * those.
 *
 *     the open transaction     frames of a private WAL ──> the open layer
 *     sealed layers            newest ... oldest
 *     the database             read through the page writer
 *
 * The connection is in WAL mode like any writer, so its spills, savepoints and rollbacks are the same. Its
 * WAL is no file. A frame of the open transaction is a slot of the open layer, and an older frame stands for
 * the newest version of its page. So the oldest layer can be stored and dropped at any time between two
 * transactions: the connection sees no difference.
 *
 * Threads: one at a time, together with its connection. */
#ifndef QUORATE_STORAGE_SQLITE_SPECULATIVE_VFS_H
#define QUORATE_STORAGE_SQLITE_SPECULATIVE_VFS_H

#include "storage/sqlite/page_writer.h"

struct speculative_vfs;

/* PAGES and LAYERS are kept. LAYERS has the sealed layers, oldest first; the caller owns them. It may remove
 * a layer that it has not stored only while the connection is closed. A layer keeps LAYER_BYTES in memory.
 * UNDER, which opens temporary files, and errors: as vfs_layer_new(). */
int speculative_vfs_new(const char *under, struct page_writer *pages, struct list *layers,
                        uint64_t layer_bytes, struct speculative_vfs **ret_vfs, struct error *e);
/* Its connection must be closed already. Accepts NULL. */
void speculative_vfs_free(struct speculative_vfs *v);
const char *speculative_vfs_name(const struct speculative_vfs *v);

/* Call after DB, the connection, has committed. Seals the open layer, and appends it to the layers. Returns
 * NULL if there is no memory; the connection must then be closed. */
struct page_layer *speculative_vfs_seal(struct speculative_vfs *v, sqlite3 *db);
/* Call after a rollback. Frees the open layer. */
void speculative_vfs_drop_open(struct speculative_vfs *v);

#endif
