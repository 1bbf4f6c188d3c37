/* script: SQL text of many statements, as dumps are, before it is sent: as one command, or in pieces. */
#ifndef QUORATE_STORAGE_TRANSFER_SCRIPT_H
#define QUORATE_STORAGE_TRANSFER_SCRIPT_H

#include "base/buf.h"

/* A dump by SQLite's shell, by Python's iterdump() or by older releases empties sqlite_sequence before it
 * writes the counters (AUTOINCREMENT) of its tables. In a database with other tables, these would give ids
 * again. So SCRIPT, if it is such a dump, gets statements that replace only the counters it has; lines stay
 * lines. Before script_clean(), which takes the BEGIN away that tells a dump from other scripts. Errors:
 * Q_NOMEM. */
int script_keep_counters(struct buf *script, struct error *e);

/* What the statements so far have shown of a dump. */
struct script_dump {
    bool begun, emptied, over; /* BEGIN came; sqlite_sequence was emptied; it is no dump from here on */
};

/* Reads a script of any size in pieces of whole statements. The caller sets the first two; all else is zero
 * at first. */
struct script_reader {
    /* Up to N bytes from OFFSET on; RET_N is 0 at the end. */
    int (*read)(void *ctx, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e);
    void *ctx;
    uint64_t lines; /* before the last piece */
    /* Private. */
    uint64_t offset;
    struct buf text, piece; /* TEXT was read; the bytes before AT were in pieces */
    size_t at;
    bool ended, keys_off;
    struct script_dump dump;
};

/* The next piece, changed as script_keep_counters() and script_clean() change a whole script; empty at the
 * end. Borrowed until the next call. Errors: those of read; Q_SQL names the line of a statement that is
 * longer than SQLite takes; Q_NOMEM. */
int script_reader_next(struct script_reader *r, struct cursor *ret_piece, struct error *e);
/* The next piece is the first one again. Frees all memory. */
void script_reader_reset(struct script_reader *r);

#endif
