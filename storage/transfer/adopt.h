/* adopt: files that no process uses. Makes a store's database of an SQLite file that is not one, or of a copy
 * of another store's: what a new cluster begins with. Any thread; blocking. */
#ifndef QUORATE_STORAGE_TRANSFER_ADOPT_H
#define QUORATE_STORAGE_TRANSFER_ADOPT_H

#include "storage/command/store_types.h"
#include "storage/integrity/page_check.h"

/* A plain file becomes the content as of this index and term; a store's copy keeps its own. Not 1: no
 * cluster begins there (raft_glue/member/consensus_seed.h). */
enum { ADOPT_INDEX = 2, ADOPT_TERM = 1 };

/* What does not match in a file that SQLite finds sound. */
struct adopt_notes {
    struct page_check_pages pages; /* without a valid checksum: damaged, or written by another program */
    char differing[STORE_CHECK_NAMES_MAX]; /* then: tables whose rows the kept digest does not name */
};

/* Copies FROM into TO, which must not exist, and puts the store's tables beside those that are there, or
 * takes over those of a store; what those say of members is left out. FROM is all there is: no WAL or journal
 * beside it is read, and no process writes it meanwhile. Rowids stay. Then store_open() opens TO, after a
 * scan for its digest. The same file gives the same content everywhere. VFS as in struct store_config.
 * RET_NOTES may be NULL. It takes the room of the file twice. TO is not synced, and what is left of it after
 * an error is the caller's to remove. Errors: Q_NOT_FOUND there is no FROM; Q_MISMATCH not UTF-8, a virtual
 * table of a module that clients may not use, tables named quorate_* that are not a store's, or a store's of
 * a newer format; Q_INVALID FOREIGN_KEYS, and a row breaks one; Q_CORRUPT it is no database, or a damaged
 * one; Q_NO_SPACE, Q_IO, Q_NOMEM. */
int store_adopt(const char *from, const char *to, const char *vfs, bool foreign_keys,
                struct adopt_notes *ret_notes, struct error *e);

/* Which log index and content the database at PATH has. Changes no file. WAL: there is a file PATH-wal that
 * is not empty. The digest is zeros where none is saved. RET_SQLITE, if not NULL, gets the text of the SQLite
 * that has written it (storage/sql/build.h). VFS as above. Errors: Q_NOT_FOUND; Q_MISMATCH a
 * newer format; Q_CORRUPT; SQLite's. */
int store_peek(const char *path, const char *vfs, bool wal, struct store_position *ret_position,
               struct buf *ret_sqlite, struct error *e);

#endif
