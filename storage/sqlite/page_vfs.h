/* page_vfs: an SQLite VFS for one database that detects damaged pages. On its way to the file each page gets
 * its checksum (page_sum.h), and each page that is read, from the file or from the WAL (wal_sums.h), is
 * verified: for a damaged page SQLite gets no bytes, but SQLITE_IOERR_DATA. The frames of a transaction reach
 * the WAL in one write (frame_buffer.h), and its commit leaves none of them unsigned (wal_chain.h).
 *
 * The database has pages of PAGE_BYTES with PAGE_SUM_BYTES reserved at the end of each. The header, which
 * SQLite reads by itself before it knows whether the WAL has a newer one, is not verified; SQLite then reads
 * the whole first page, which is. Other files (journals, temporary ones) are those of the VFS below.
 *
 * Threads: any number of connections, each used by one thread at a time. */
#ifndef QUORATE_STORAGE_SQLITE_PAGE_VFS_H
#define QUORATE_STORAGE_SQLITE_PAGE_VFS_H

#include <sqlite3.h>
#include <stdint.h>

#include "base/error.h"

struct page_vfs;

enum { PAGE_VFS_TEXT_MAX = 400 };
constexpr uint64_t PAGE_VFS_WHOLE_FILE = UINT64_MAX;

/* UNDER and errors: as vfs_layer_new(). */
[[nodiscard]] int page_vfs_new(const char *under, struct page_vfs **ret_vfs, struct error *e);
/* Unregisters it; no connection may use it any more. Accepts NULL. */
void page_vfs_free(struct page_vfs *v);

/* For sqlite3_open_v2(); lives as long as V. */
const char *page_vfs_name(const struct page_vfs *v);
/* From now on WATCH is called, on the writing thread, before a page of the database file is overwritten or
 * cut off. NULL ends that. No connection may write meanwhile. */
void page_vfs_watch(struct page_vfs *v, void (*watch)(void *ctx, uint64_t offset), void *ctx);
/* Call before the database file, which no connection has open, is replaced. WATCH gets PAGE_VFS_WHOLE_FILE.
 */
void page_vfs_announce_replacement(const struct page_vfs *v);
/* Call before the VFS of DB opens PATH, a copy of the database. WATCH is not called for that file. */
void page_vfs_name_copy(sqlite3 *db, const char *path);
/* How often a page was found bad. Any thread. */
uint64_t page_vfs_bad_pages(const struct page_vfs *v);

/* Records that SQLite has reported the database of DB as malformed, though no page failed its checksum: a
 * write may have been lost. Has no effect if DB is not on a page_vfs. */
void page_vfs_note_malformed(sqlite3 *db);
/* True if that was recorded; page_vfs_take_malformed() also clears the record. Any thread. */
bool page_vfs_is_malformed(const struct page_vfs *v);
bool page_vfs_take_malformed(struct page_vfs *v);

/* Describes the last damaged page that was found in the database of DB. Returns false if there was none, or
 * if DB is not on a page_vfs. */
bool page_vfs_last_bad(sqlite3 *db, char ret_text[PAGE_VFS_TEXT_MAX]);

/* Makes DB sync its database file after each megabyte written, because the log's writes on the same disk
 * would wait for one large sync. Has no effect if DB is not on a page_vfs. */
void page_vfs_sync_often(sqlite3 *db);

#endif
