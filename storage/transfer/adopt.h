/* adopt: turns an ordinary SQLite file, or a copy of another store's database, into the initial database of a
 * new cluster. It works on files that no process uses. Any thread; blocking. */
#ifndef QUORATE_STORAGE_TRANSFER_ADOPT_H
#define QUORATE_STORAGE_TRANSFER_ADOPT_H

#include "storage/command/store_types.h"
#include "storage/integrity/page_check.h"

/* The content of a plain file gets this index and term; a store's copy keeps its own. The index is not 1,
 * because no cluster begins there (raft_glue/member/consensus_seed.h). */
enum { ADOPT_INDEX = 2, ADOPT_TERM = 1 };

/* Mismatches in a file that passes SQLite's integrity check. */
struct adopt_notes {
    struct page_check_pages pages; /* without a valid checksum: damaged, or written by another program */
    /* if there are such pages: the tables that differ from the saved digest */
    char differing[STORE_CHECK_NAMES_MAX];
    char renewed[STORE_CHECK_NAMES_MAX]; /* the tables whose stored generated columns got other values */
};

/* Copies FROM to TO, which must not exist, and adds the store's tables. If FROM is a store's database, its
 * tables are taken over, without the membership. Rowids are preserved, and the same file gives the same
 * content on every node. store_open() then opens TO, after a scan for its digest.
 *
 * No WAL or journal of FROM is read, and no process may write FROM meanwhile. TO is not synced; after an
 * error, the caller removes it. VFS: as in struct store_config. The check may use CACHE_MAX bytes
 * beyond SQLite's default cache. RET_NOTES may be NULL.
 *
 * Errors:
 * - Q_NOT_FOUND: FROM does not exist.
 * - Q_MISMATCH: it is not UTF-8, has a virtual table of a module that clients may not use, has tables named
 *   quorate_* that are not a store's, or is a store's database in a newer format.
 * - Q_INVALID: FOREIGN_KEYS is true, and a row violates a foreign key.
 * - Q_SQL: a row breaks a constraint with the values that this SQLite computes.
 * - Q_CORRUPT: it is not a database, or is damaged.
 * - Q_NO_SPACE, Q_IO, Q_NOMEM. */
[[nodiscard]] int store_adopt(const char *from, const char *to, const char *vfs, bool foreign_keys,
                              uint64_t cache_max, struct adopt_notes *ret_notes, struct error *e);

/* Reads the log index and the digest of the database at PATH, without changing any file. WAL is true if
 * PATH-wal exists and is not empty. The digest is zeros if none is saved. VFS: as above. Errors: Q_NOT_FOUND;
 * Q_MISMATCH for a newer format; Q_CORRUPT; SQLite's. */
[[nodiscard]] int store_peek(const char *path, const char *vfs, bool wal, struct store_position *ret_position,
                             struct error *e);

#endif
