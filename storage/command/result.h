/* result: the answer of a command, as bytes. Every replica produces the same bytes for the same entry, except
 * for the elapsed times, which each node measures itself.
 *
 * Format, version 1, little-endian:
 *     u8  version         1; a reader refuses any other with Q_MISMATCH
 *     u8  kind            enum result_kind
 *   RESULT_ERROR:         the command failed as a whole
 *     u16 code            enum error_code
 *     blob text
 *   RESULT_SQL:           one item for each statement that ran (an empty statement has none)
 *     until the end of the bytes:
 *       u8  item          enum result_item
 *       u64 elapsed_ns
 *       WRITE:  u64 last_insert_id, u64 rows_affected
 *       ERROR:  blob text             SQLite's message
 *       EMPTY:  nothing               a query of comments only
 *       ROWS:   u32 columns; each: blob name, blob declared type (empty if none)
 *               then rows: u8 1 and COLUMNS values (command.h), until u8 0
 *       STATUS: only for streams (command.h), after the items of each statement:
 *               u32 SQLite's extended code, 0 if it succeeded; u8 0 if it only reads; u64 rows_affected;
 *               u64 last_rowid, u64 changes, u64 total_changes after it; blob the answer of a COMMIT
 *   RESULT_KV_PUT, RESULT_KV_DELETE:
 *     u8  done            1; 0 if the condition did not hold
 *     u64 version         of the key now: new one after a put; 0 if there is no such key
 *     u8  existed         of a delete: 1 if there was such a key.
 *   RESULT_KV_GET:
 *     u8  found; u64 version; blob value; u64 Unix time in ms, only if the key expires then
 *   RESULT_KV_LIST:
 *     until the byte 0: u8 1, blob key, u64 version, u8 1 for a value + 2 if the key expires, blob value, and
 *                       if it expires u64 Unix time in ms
 *     u8  more            1 if keys follow the last one listed
 *   RESULT_MEMBER, RESULT_LOAD, RESULT_RECOUNT:
 *     u8  changed         0 if nothing had to change
 *   RESULT_REPLAY:        of a command whose idempotency key was used before (idempotency.h)
 *     u8  replay          enum replay
 *     u64 index           of the log entry that did it
 *     REPLAY_ANSWER:      then, to the end of the bytes, the result that it had, with elapsed times of 0
 *
 * Only with a spill (result_spill.h), in place of some rows or keys: u8 RESULT_SPILLED, u64 offset, u64
 * bytes. */
#ifndef QUORATE_STORAGE_COMMAND_RESULT_H
#define QUORATE_STORAGE_COMMAND_RESULT_H

#include "storage/command/command.h"

enum { RESULT_VERSION = 1, RESULT_SPILLED = 2 };

enum result_kind : uint8_t {
    RESULT_ERROR = 1,
    RESULT_SQL = 2,
    RESULT_KV_PUT = 10,
    RESULT_KV_GET = 11,
    RESULT_KV_DELETE = 12,
    RESULT_KV_LIST = 13,
    RESULT_MEMBER = 20,
    RESULT_LOAD = 21,
    RESULT_RECOUNT = 22,
    RESULT_REPLAY = 30,
};

enum replay : uint8_t {
    REPLAY_NONE,      /* not in a result: it is the first request with its key */
    REPLAY_ANSWER,    /* the same request, and its answer */
    REPLAY_NO_ANSWER, /* the same request, whose answer was too long to be kept */
    REPLAY_OTHER,     /* another request had this key */
};

enum result_item : uint8_t {
    RESULT_WRITE = 1,
    RESULT_ROWS = 2,
    RESULT_STATEMENT_ERROR = 3,
    RESULT_EMPTY = 4,
    RESULT_STATUS = 5,
};

/* Starts a RESULT_REPLAY. */
void result_put_replay(struct buf *b, enum replay replay, uint64_t index);
/* Starts a result. The caller then appends the fields of its kind, in the format's order. */
void result_put_header(struct buf *b, enum result_kind kind);
/* Appends a whole RESULT_ERROR. */
void result_put_error(struct buf *b, const struct error *why);
/* Replaces the content of B by a RESULT_ERROR. */
void result_refuse(struct buf *b, enum error_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Replaces a result that exceeded the maximum of B by a RESULT_ERROR that reports it. Errors: Q_NOMEM. */
[[nodiscard]] int result_finish(struct buf *b, struct error *e);
void result_put_write(struct buf *b, uint64_t elapsed_ns, int64_t last_insert_id, uint64_t rows_affected);
void result_put_statement_error(struct buf *b, uint64_t elapsed_ns, const char *text);
void result_put_empty(struct buf *b, uint64_t elapsed_ns);
struct result_status {
    uint32_t code;
    bool writes;
    uint64_t rows_affected;
    struct command_counters counters;
    struct cursor answer;
};
void result_put_status(struct buf *b, uint64_t elapsed_ns, const struct result_status *status);
/* The elapsed time of ROWS is known only at the end: pass the offset that result_put_rows() returns to
 * result_set_elapsed(). */
size_t result_put_rows(struct buf *b, uint32_t columns);
void result_set_elapsed(struct buf *b, size_t at, uint64_t elapsed_ns);

/* Appends a result that says only whether RESULT has failed, and how long each of its statements took. It has
 * no rows, values or messages of statements, so it needs a few bytes for each statement. */
void result_put_summary(struct buf *b, struct cursor result);

/* A key of a RESULT_KV_LIST. */
struct result_key {
    struct cursor key, value;
    uint64_t version, until_ms; /* UNTIL_MS: when it expires; 0: never */
    bool has_value;
};
void result_put_key(struct buf *b, const struct result_key *key);

/* Reading. result_decode() checks version and kind and leaves C at the body; for RESULT_ERROR it also fills
 * ret_error. The readers below set the cursor's bad flag on bytes that do not follow the format. */
[[nodiscard]] int result_decode(struct cursor *c, enum result_kind *ret_kind, struct error *ret_error,
                                struct error *e);
bool result_is_error(struct cursor result); /* true for a RESULT_ERROR */
/* As result_decode(), for N bytes that must be of KIND. A RESULT_ERROR is returned as the error that it
 * holds; another kind is Q_CORRUPT. */
[[nodiscard]] int result_open(const void *p, size_t n, enum result_kind kind, struct cursor *ret_body,
                              struct error *e);

struct result_sql {
    enum result_item item;
    uint64_t elapsed_ns;
    int64_t last_insert_id;
    uint64_t rows_affected;
    struct cursor text; /* the error's */
    uint32_t columns;
    struct cursor column; /* COLUMNS pairs of blobs: name, declared type */
    struct result_status status;
};

/* Decodes the body of a RESULT_REPLAY, and leaves C at the first request's result. Errors: Q_CORRUPT. */
[[nodiscard]] int result_get_replay(struct cursor *c, enum replay *ret_replay, uint64_t *ret_index,
                                    struct error *e);
/* RESULT belongs to a command with an idempotency key. Returns true if the key was used before
 * (RESULT_REPLAY): RESULT then becomes the first request's result and *RET_INDEX its index. If that result is
 * not available, RET_WHY is set to Q_CONFLICT. */
bool result_open_replay(struct cursor *result, enum replay *ret_replay, uint64_t *ret_index,
                        struct error *ret_why);

/* The next item of a RESULT_SQL; false at the end (or bad). After ROWS, call result_next_row() until it
 * returns false, each time followed by COLUMNS calls of value_get(). */
bool result_next_item(struct cursor *c, struct result_sql *ret_item);
bool result_next_row(struct cursor *c);
/* Moves C past the rows of ITEM, if it has any, instead of reading them. Returns their number, without those
 * in a spill. */
unsigned result_skip_rows(struct cursor *c, const struct result_sql *item);
/* True if one of the remaining ITEMS is the error of a statement. */
bool result_has_statement_error(struct cursor items);
/* Call after reading C. Errors: Q_CORRUPT if it is bad. */
[[nodiscard]] int result_check(const struct cursor *c, struct error *e);
/* The next key of a RESULT_KV_LIST; false at the end (or bad). */
bool result_next_key(struct cursor *c, struct result_key *ret_key);
/* Reads the expiry time that follows the value of a RESULT_KV_GET, in Unix ms; 0 means never. */
uint64_t result_until_ms(struct cursor *c);

#endif
