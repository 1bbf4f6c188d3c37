/* speculative_vfs: shows one SQLite connection the speculative state (speculative_state.h): the stored
 * database, and on top of it one layer of pages (page_layer.h) for each transaction that the connection has
 * committed since. No other connection sees the layers.
 *
 *     the open layer    the pages of the running transaction, which SQLite writes as frames of a private WAL
 *     sealed layers     the pages of its committed transactions; a read tries the newest first
 *     the database      all other pages, which are read through the page writer (page_writer.h)
 *
 * The connection is in WAL mode like any writer, so cache spills, savepoints and rollbacks behave the same.
 * But its WAL is not a file. A frame of the running transaction is a slot of the open layer, and reading an
 * older frame returns the newest sealed or stored version of its page. So the caller may store and drop the
 * oldest layer between any two transactions, and the connection sees no difference.
 *
 * Threads: one at a time, together with its connection. */
#ifndef QUORATE_STORAGE_SQLITE_SPECULATIVE_VFS_H
#define QUORATE_STORAGE_SQLITE_SPECULATIVE_VFS_H

#include "storage/sqlite/page_writer.h"

struct speculative_vfs;

/* PAGES and LAYERS are kept. LAYERS lists the sealed layers, oldest first, and the caller owns them. It may
 * remove a layer that it has not stored only while the connection is closed. Each layer keeps up to
 * LAYER_BYTES in memory. UNDER is the VFS that opens temporary files. Errors: as vfs_layer_new(). */
[[nodiscard]] int speculative_vfs_new(const char *under, struct page_writer *pages, struct list *layers,
                                      uint64_t layer_bytes, struct speculative_vfs **ret_vfs,
                                      struct error *e);
/* Its connection must be closed already. Accepts NULL. */
void speculative_vfs_free(struct speculative_vfs *v);
const char *speculative_vfs_name(const struct speculative_vfs *v);

/* Call after DB, the connection, has committed. Seals the open layer, and appends it to the layers. Returns
 * NULL if there is no memory; the connection must then be closed. */
struct page_layer *speculative_vfs_seal(struct speculative_vfs *v, sqlite3 *db);
/* Call after a rollback. Frees the open layer. */
void speculative_vfs_drop_open(struct speculative_vfs *v);

#endif
