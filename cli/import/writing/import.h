/* import: sends rows and key-value entries to the cluster, for any input format. It batches them, sends them
 * concurrently through the loader (loader.h), finds the new leader after a failure, and reports progress.
 *
 *     an input format -> import_row()   -> row_batch      -> loader -> nodes
 *                     -> import_entry() -----------------> loader
 *
 * Every write may be repeated: a row with a key gets the same values each time, and entries are plain puts.
 * Rows and entries that the cluster had under the same keys are counted as replaced. */
#ifndef QUORATE_CLI_IMPORT_WRITING_IMPORT_H
#define QUORATE_CLI_IMPORT_WRITING_IMPORT_H

#include <jansson.h>

#include "cli/import/writing/fields.h"
#include "cli/import/writing/loader.h"
#include "cli/import/writing/results.h"

#define IMPORT_LINE_COLUMN "_line"

struct import {
    /* The target table and key-value namespace. Each is NULL if the import has no such target. */
    const char *table, *ns;
    const char *path; /* The absolute path of the imported file, or "" if the input has no path. */
    /* The command-line options that say how to parse the file, as the user typed them. */
    const char *options;
    bool append, replace;  /* true if --append or --replace is given */
    bool only_reads;       /* true if import_ask() uses /db/query, which needs no permission to write */
    uint64_t limit;        /* the maximum number of input records to read (--limit) */
    uint64_t rate;         /* maximum rows and entries per second; 0: unlimited */
    bool skip_bad;         /* If true, rows that the table refuses are skipped. */
    uint64_t node_ms;      /* how long a node may work on a write; 0: the node's default */
    uint64_t bytes_total;  /* The size of the imported file in bytes, or 0 if it is unknown. */
    struct client *client; /* The client for the import's synchronous requests. The caller sets it. */
    struct loader *loader; /* The loader, which sends the import's writes concurrently. The caller sets it. */
    struct row_batch batch;    /* rows not yet submitted to the loader */
    struct reporter *reporter; /* may be NULL */
    uint64_t begin_us;
    /* The number of records read, and of table rows and key-value entries made from them. */
    uint64_t read, rows, entries;
    /* The number of rows that --skip-bad left out, because they were malformed or the table refused them. */
    uint64_t skipped;
    /* The number of rows that --replace deleted, plus those overwritten by requests that bypassed the loader.
     * The loader has its own count. */
    uint64_t replaced;
    /* The number of input bytes that are skipped because an earlier import has written their records. */
    uint64_t present_bytes;
    uint64_t present; /* The number of records that are skipped because an earlier import has written them. */
    /* True if the target table or namespace already has data. Only then does the import count what it
     * replaces. */
    bool table_has_rows, ns_has_entries;
    /* True if the table's key column is unique. A row with an existing key is then written as an update, and
     * can be counted as replaced. */
    bool key_is_unique;
    bool packs; /* true once a batch was full: rows are then sent in the packed binary form (insert.h) */
    unsigned since_turn;
    bool silent; /* True once the user has been warned that no node currently acknowledges writes. */
    /* LOOK_AT_US is the time at which to look up the leader again after a failure, or 0 if that is not
     * planned. */
    uint64_t failures_seen, look_at_us;
};

/* True if imported rows may replace existing rows with the same key. The rows are then sent as JSON, not in
 * the packed binary form (insert.h). */
static inline bool import_compares(const struct import *im)
{
    return im->table_has_rows && im->key_is_unique;
}

/* These functions queue a row or a key-value entry for sending. The argument `like` gives the row's table and
 * columns (see row_batch_add()). Errors of all functions below: those of loader_run(), Q_NOMEM, Q_TOO_BIG;
 * Q_SQL, with the input line, if the table refuses a row. */
[[nodiscard]] int import_row(struct import *im, const struct insert *like, const struct insert_value *values,
                             uint64_t line, size_t input_bytes, struct error *e);
[[nodiscard]] int import_entry(struct import *im, const void *key, size_t key_len, const void *value,
                               size_t len, size_t input_bytes, struct error *e);

struct import_put {
    /* The HTTP precondition header for this key-value put, or "" for an unconditional put. */
    char condition[LOADER_CONDITION_MAX];
    uint64_t ttl_ms; /* the key's time to live; 0 means that it does not expire */
    size_t input_bytes;
    bool counts_replaced;
};

/* Queues a key-value entry for sending, like import_entry(), with the precondition and time to live in
 * PUT. */
[[nodiscard]] int import_put(struct import *im, const void *key, size_t key_len, const void *value,
                             size_t len, const struct import_put *put, struct error *e);
/* Waits until the cluster has acknowledged all queued rows and key-value entries. */
[[nodiscard]] int import_drain(struct import *im, struct error *e);
/* Runs BODY synchronously as one transaction, which may be retried. Any thread may call this, but only one at
 * a time. RET_RESULTS gets the list of results, which the caller releases; RET_ATTEMPTS, how often BODY was
 * sent. Both may be NULL. Errors: those of import_row(); Q_SQL with SQLite's message; e->number is the failed
 * statement, counted from 1. */
[[nodiscard]] int import_ask(struct import *im, const struct buf *body, json_t **ret_results,
                             unsigned *ret_attempts, struct error *e);
/* Calls import_ask() with one statement. FORMAT is as for insert_statement(). */
[[nodiscard]] int import_statement(struct import *im, json_t **ret_results, struct error *e,
                                   const char *format, ...);
/* Runs a SELECT whose result may have any size, and calls EACH for every row, which is borrowed. Errors: as
 * import_ask(), and those of EACH. */
[[nodiscard]] int import_select(struct import *im, const struct buf *body,
                                int (*each)(void *ctx, const json_t *row, struct error *e), void *ctx,
                                struct error *e);
/* Counts ROWS that were written with import_ask(), shows the progress, and waits as --rate requires. */
[[nodiscard]] int import_wrote(struct import *im, unsigned rows, size_t input_bytes, struct error *e);

/* Imports the records of FROM as table rows or key-value entries, and waits until all are acknowledged. KEY
 * names the key field, unless the input format defines one. Without a key, import_once() skips the rows that
 * were imported before. Errors: those of import_row(); Q_INVALID, with the input line; Q_IO. */
[[nodiscard]] int import_records(struct import *im, struct records *from, const char *key, struct error *e);
/* Adds the rows of FROM to a table, except those that an earlier import of the same file added. Errors: those
 * of import_row(); Q_SQL, with the input line, if the table refuses a row; Q_CONFLICT if rows would be
 * duplicated or cannot be replaced, or if another import is adding this file. */
[[nodiscard]] int import_once(struct import *im, struct records *from, struct error *e);
/* Imports JSON objects with their line numbers as keys, as release 0.1 did when no key was given. */
[[nodiscard]] int import_by_line(struct import *im, struct records *from, struct error *e);
/* Ends the import of a file that has neither rows nor columns. Errors: Q_INVALID with --replace. */
[[nodiscard]] int import_nothing(const struct import *im, struct error *e);

#endif
