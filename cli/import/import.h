/* import: the way of rows and entries into the cluster, shared by all forms of input: batching, the load, the
 * search for the leader after a change, and what is told of it. It does not know the input.
 *
 *     a form of input -> import_row()   -> row_batch      -> loader -> nodes
 *                     -> import_entry() -----------------> loader
 *
 * Every write may be repeated: a row of a key has the same values each time, entries are plain puts. What the
 * cluster had under the same keys before is counted as replaced. */
#ifndef QUORATE_CLI_IMPORT_IMPORT_H
#define QUORATE_CLI_IMPORT_IMPORT_H

#include <jansson.h>

#include "cli/common/progress.h"
#include "cli/import/fields.h"
#include "cli/import/loader.h"
#include "cli/net/client.h"
#include "cli/records/insert.h"
#include "cli/records/records.h"

#define IMPORT_LINE_COLUMN "_line"

struct import {
    const char *table, *ns; /* NULL: no rows, no entries */
    const char *path;       /* of the file, absolute; "": it has none */
    const char *options;    /* that say how it is read, as they are typed */
    bool append, replace;   /* as the options of these names */
    bool only_reads;        /* import_ask() needs no permission to write */
    uint64_t limit;         /* stanzas or lines to read at most */
    uint64_t rate;          /* rows and entries a second at most; 0: as many as go */
    bool skip_bad;          /* leave out rows that the table refuses */
    uint64_t node_ms;       /* how long a node may work on a write; 0: as long as it does by itself */
    uint64_t bytes_total;   /* of input; 0: unknown */
    struct client *client;  /* for one request at a time; given */
    struct loader *loader;  /* given */
    struct row_batch batch; /* the rows that wait for company */
    struct progress progress;
    uint64_t begin_us;
    uint64_t read, rows, entries; /* stanzas or lines; rows and entries made of them */
    uint64_t skipped;             /* rows that cannot be read, and were left out on request */
    uint64_t replaced;            /* rows that were deleted for REPLACE, or replaced without the loader */
    uint64_t present_bytes;       /* of input, for the lines that are counted in PRESENT */
    uint64_t present;             /* lines that were not sent, since an earlier import has written them */
    bool table_has_rows, ns_has_entries; /* so some may be replaced, and are counted */
    bool key_is_unique;                  /* in the table, so replaced rows can be counted */
    bool asked_packs, packs;             /* whether the nodes take packed rows (insert.h) */
    unsigned since_turn;
    bool silent;                        /* nothing is acknowledged, and that was said */
    uint64_t failures_seen, look_at_us; /* look_at_us 0: nobody looks for the leader */
};

/* Whether rows may meet rows of their keys that were in the table before. Such rows are not packed. */
static inline bool import_compares(const struct import *im)
{
    return im->table_has_rows && im->key_is_unique;
}

/* For the form of input. Errors of all: those of loader_run(), Q_NOMEM, Q_TOO_BIG; Q_SQL the table refuses a
 * row, whose line is named. LIKE: as for row_batch_add(). */
int import_row(struct import *im, const struct insert *like, const struct insert_value *values, uint64_t line,
               size_t input_bytes, struct error *e);
int import_entry(struct import *im, const void *key, size_t key_len, const void *value, size_t len,
                 size_t input_bytes, struct error *e);

struct import_put {
    char condition[LOADER_CONDITION_MAX]; /* as in struct loader_job */
    uint64_t ttl_ms;                      /* 0: the entry does not expire */
    size_t input_bytes;
    bool counts_replaced;
};

/* import_entry() with more to say. */
int import_put(struct import *im, const void *key, size_t key_len, const void *value, size_t len,
               const struct import_put *put, struct error *e);
/* Submits the rows that wait for company. */
int import_flush(struct import *im, struct error *e);
/* Waits until everything is acknowledged. */
int import_drain(struct import *im, struct error *e);
/* One transaction of SQL, at once, on any one thread; it may be repeated. RET_RESULTS, if not NULL, is the
 * list of results, to be released by the caller. RET_ATTEMPTS, if not NULL: how often it was sent. Errors
 * also: Q_SQL what SQLite says; the error's number is that of the statement, from 1. */
int import_ask(struct import *im, const struct buf *body, json_t **ret_results, unsigned *ret_attempts,
               struct error *e);
/* The same with one statement, in the FORMAT of insert_statement(). */
int import_statement(struct import *im, json_t **ret_results, struct error *e, const char *format, ...);
/* A SELECT whose result may have any size. Calls EACH for its rows, which are borrowed. Errors: as
 * import_ask(), and those of EACH. */
int import_select(struct import *im, const struct buf *body,
                  int (*each)(void *ctx, const json_t *row, struct error *e), void *ctx, struct error *e);
/* After rows that were written with it: shows the progress and keeps the rate. */
int import_wrote(struct import *im, unsigned rows, size_t input_bytes, struct error *e);
/* The row of the first result of an import_ask(); NULL if there is none. Borrowed. */
static inline const json_t *import_result_row(const json_t *results, size_t row)
{
    return json_array_get(json_object_get(json_array_get(results, 0), "values"), row);
}

/* A value of such a row; 0 or "" if it has another type. */
static inline int64_t import_integer_at(const json_t *row, size_t i)
{
    return json_integer_value(json_array_get(row, i));
}

static inline const char *import_text_at(const json_t *row, size_t i)
{
    return json_is_string(json_array_get(row, i)) ? json_string_value(json_array_get(row, i)) : "";
}

/* Writes what FROM holds: everything is acknowledged then. KEY: the field that is the primary key and the
 * entries' key, unless FROM has its own. NULL: as import_once(). Errors also: Q_INVALID with the line, Q_IO.
 */
int import_records(struct import *im, struct records *from, const char *key, struct error *e);
/* Adds the rows of FROM to a table, without those that an earlier import of the same file has added. Errors
 * also: Q_SQL the table refuses a row, whose line is named; Q_CONFLICT rows would be there twice or cannot be
 * replaced, or another import goes on with this file. */
int import_once(struct import *im, struct records *from, struct error *e);
/* As the first release did without a key: the number of its line is the key of each JSON object. */
int import_by_line(struct import *im, struct records *from, struct error *e);
/* Ends the import of a file that has neither rows nor columns. Errors: Q_INVALID it was to replace rows. */
int import_nothing(const struct import *im, struct error *e);

#endif
