/* script: prepares SQL text with many statements, such as a dump, for sending as one command or in pieces. */
#ifndef QUORATE_STORAGE_TRANSFER_SCRIPT_H
#define QUORATE_STORAGE_TRANSFER_SCRIPT_H

#include <stdatomic.h>

#include "base/buf.h"

/* A dump has this comment before its COMMIT if script_reader_next() would refuse one of its rows. */
#define SCRIPT_LONG_ROW_NOTE                                                                                 \
    "a row has more than 64 MiB as SQL, so quorate load refuses this dump: dump without --sql, or make "     \
    "it an SQLite file with sqlite3"

/* If SCRIPT is a dump that empties sqlite_sequence, rewrites it to replace only the counters (AUTOINCREMENT)
 * of its own tables. Otherwise the other tables of the database would reuse ids. SQLite's shell, Python's
 * iterdump() and older releases write such dumps. Line numbers are preserved. Call it before script_clean(),
 * which removes the BEGIN that identifies a dump. Errors: Q_NOMEM. */
[[nodiscard]] int script_keep_counters(struct buf *script, struct error *e);

/* A script runs as one transaction, so it must commit all that it begins. Call this before script_clean().
 * Errors: Q_SQL SCRIPT has a ROLLBACK, an invalid BEGIN or COMMIT, or a BEGIN without a COMMIT. */
[[nodiscard]] int script_check_commits(const struct buf *script, struct error *e);

/* The state of that check. UNFINISHED is true after a BEGIN inside a transaction. */
struct script_commits {
    bool open, unfinished, rolls_back, invalid;
};

/* The state of recognizing a dump, statement by statement. */
struct script_dump {
    bool begun, emptied, over; /* True after BEGIN; after emptying sqlite_sequence; if it is not a dump. */
};

/* Reads a script of any size in pieces of whole statements. The caller sets READ and CTX, and zeroes the
 * other fields. */
struct script_reader {
    /* Up to N bytes from OFFSET on; RET_N is 0 at the end. */
    int (*read)(void *ctx, uint64_t offset, void *p, size_t n, size_t *ret_n, struct error *e);
    void *ctx;
    uint64_t lines; /* lines before the last piece */
    /* Private. */
    uint64_t offset;
    struct buf text, piece; /* TEXT is the input; its bytes before AT were already returned */
    size_t at;
    bool ended, keys_off;
    struct script_dump dump;
    struct script_commits commits;
};

/* Returns the next piece, rewritten as by script_keep_counters() and script_clean(). It is empty at the end,
 * and borrowed until the next call. Errors: those of READ; Q_SQL with the line of a statement that is too
 * long for SQLite; Q_NOMEM. */
[[nodiscard]] int script_reader_next(struct script_reader *r, struct cursor *ret_piece, struct error *e);
/* Reads the remaining pieces, and checks the whole script. Errors: those of script_reader_next() and
 * script_check_commits(); Q_CLOSED *IS_CANCELLED became true. */
[[nodiscard]] int script_reader_check_commits(struct script_reader *r, const atomic_bool *is_cancelled,
                                              struct error *e);
/* Rewinds to the first piece, and frees all memory. */
void script_reader_reset(struct script_reader *r);

#endif
