/* batch: binds all arguments of a statement, and reads many rows, in one call from Go. Such a call costs more
 * than most of the library's functions for statements.
 *
 * Arguments and rows are sequences of values. A value is a byte of enum quorate_column_type and, unless it is
 * NULL, 8 bytes in the machine's order: an integer, a double, or the length of the bytes that follow.
 *
 * Threads: a batch is for one thread at a time. */
#ifndef QUORATE_CLIENTS_GO_BATCH_H
#define QUORATE_CLIENTS_GO_BATCH_H

#include <quorate.h>
#include <stdlib.h>
#include <string.h>

enum {
    BATCH_BYTES = 64 * 1024,            /* a batch ends with the row that reaches this size */
    BATCH_KEPT_BYTES = 4 * BATCH_BYTES, /* a larger buffer is freed after its use */
};

struct batch {
    unsigned char *bytes; /* owned */
    size_t len, capacity;
    int is_out_of_memory;
    /* After batch_run(), BYTES begins with this many bytes of texts: each column's name and declared type. */
    size_t columns_len;
    int rows;
    int code; /* QUORATE_DB_ROW if more rows may follow. After any other code the statement is reset. */
    int in_transaction;
    long long last_insert_id, changes;
};

struct batch_prepared {
    struct quorate_stmt *stmt;
    size_t len; /* the bytes of SQL up to the statement's end */
    int code;
};

/* quorate_prepare() without a pointer into SQL, which C must not store in Go's memory. */
static inline struct batch_prepared batch_prepare(struct quorate_db *db, const char *sql, int len)
{
    const char *text = len > 0 ? sql : "", *tail = text;
    struct batch_prepared p;

    p.code = quorate_prepare(db, text, len, &p.stmt, &tail);
    p.len = (size_t)(tail - text);
    return p;
}

static inline void batch_put(struct batch *b, int type, const void *word, const void *bytes, size_t len)
{
    const size_t head = word != NULL ? 9 : 1;

    if (b->capacity - b->len < head + len) {
        const size_t capacity = b->len + head + len + b->capacity;
        unsigned char *larger = realloc(b->bytes, capacity);

        if (larger == NULL) {
            b->is_out_of_memory = 1;
            return;
        }
        b->bytes = larger;
        b->capacity = capacity;
    }
    b->bytes[b->len] = (unsigned char)type;
    if (word != NULL) {
        memcpy(b->bytes + b->len + 1, word, 8);
    }
    if (len > 0) {
        memcpy(b->bytes + b->len + head, bytes, len);
    }
    b->len += head + len;
}

static inline void batch_put_bytes(struct batch *b, int type, const void *bytes, size_t len)
{
    batch_put(b, type, &(uint64_t){len}, bytes, len);
}

static inline void batch_put_columns(struct batch *b, struct quorate_stmt *stmt)
{
    for (int i = 0, count = quorate_column_count(stmt); i < count; i++) {
        const char *name = quorate_column_name(stmt, i), *type = quorate_column_decltype(stmt, i);

        batch_put_bytes(b, QUORATE_COLUMN_TEXT, name, name != NULL ? strlen(name) : 0);
        batch_put_bytes(b, QUORATE_COLUMN_TEXT, type, type != NULL ? strlen(type) : 0);
    }
    b->columns_len = b->len;
}

static inline void batch_put_row(struct batch *b, struct quorate_stmt *stmt)
{
    for (int i = 0, count = quorate_column_count(stmt); i < count; i++) {
        const int type = quorate_column_type(stmt, i);

        if (type == QUORATE_COLUMN_INTEGER) {
            batch_put(b, type, &(int64_t){quorate_column_int64(stmt, i)}, NULL, 0);
        } else if (type == QUORATE_COLUMN_FLOAT) {
            batch_put(b, type, &(double){quorate_column_double(stmt, i)}, NULL, 0);
        } else if (type == QUORATE_COLUMN_NULL) {
            batch_put(b, type, NULL, NULL, 0);
        } else {
            const void *bytes = quorate_column_blob(stmt, i);

            batch_put_bytes(b, type, bytes, (size_t)quorate_column_bytes(stmt, i));
        }
    }
    b->rows++;
}

static inline void batch_clear(struct batch *b)
{
    if (b->capacity > BATCH_KEPT_BYTES) {
        free(b->bytes);
        *b = (struct batch){.bytes = NULL};
    }
    *b = (struct batch){.bytes = b->bytes, .capacity = b->capacity};
}

/* Makes STMT ready for its next run, and frees its copies of the arguments. */
static inline void batch_reset(struct quorate_stmt *stmt)
{
    quorate_reset(stmt);
    quorate_clear_bindings(stmt);
}

/* Adds up to MAX rows of STMT, whose last step has returned CODE. If MAX is 0, skips all rows. */
static inline void batch_fill(struct batch *b, struct quorate_stmt *stmt, int code, int max)
{
    struct quorate_db *db = quorate_db_handle(stmt);

    for (; code == QUORATE_DB_ROW; code = quorate_step(stmt)) {
        if (max > 0) {
            batch_put_row(b, stmt);
            if (b->rows == max || b->len >= BATCH_BYTES || b->is_out_of_memory) {
                break;
            }
        }
    }
    b->code = code;
    b->in_transaction = !quorate_get_autocommit(db);
    if (max == 0) {
        b->last_insert_id = quorate_last_insert_rowid(db);
        b->changes = quorate_changes(db);
    }
    if (code != QUORATE_DB_ROW) {
        batch_reset(stmt);
    }
}

/* Binds the value at *AT to the parameter INDEX, and moves *AT past it. */
static inline int batch_bind(struct quorate_stmt *stmt, int index, const char **at)
{
    void (*const copy)(void *) = QUORATE_TRANSIENT; /* NOLINT(performance-no-int-to-ptr) */
    const int type = (unsigned char)*(*at)++;
    union {
        int64_t integer;
        double real;
    } word;

    if (type == QUORATE_COLUMN_NULL) {
        return quorate_bind_null(stmt, index);
    }
    memcpy(&word, *at, sizeof word);
    *at += sizeof word;
    if (type == QUORATE_COLUMN_INTEGER) {
        return quorate_bind_int64(stmt, index, word.integer);
    }
    if (type == QUORATE_COLUMN_FLOAT) {
        return quorate_bind_double(stmt, index, word.real);
    }
    const char *bytes = *at;
    const int len = word.integer < INT32_MAX ? (int)word.integer : INT32_MAX; /* The library refuses that. */

    *at += word.integer;
    return type == QUORATE_COLUMN_TEXT ? quorate_bind_text(stmt, index, bytes, len, copy)
                                       : quorate_bind_blob(stmt, index, bytes, len, copy);
}

/* Runs STMT with COUNT ARGUMENTS, and fills B with its columns and up to MAX rows. If MAX is 0, B gets only
 * the counters. */
static inline void batch_run(struct batch *b, struct quorate_stmt *stmt, const char *arguments, int count,
                             int max)
{
    int code = QUORATE_DB_OK;

    batch_clear(b);
    for (int i = 1; i <= count && code == QUORATE_DB_OK; i++) {
        code = batch_bind(stmt, i, &arguments);
    }
    if (code == QUORATE_DB_OK) {
        code = quorate_step(stmt);
    }
    if (max > 0) {
        batch_put_columns(b, stmt);
    }
    batch_fill(b, stmt, code, max);
}

/* Replaces the rows of B with up to MAX further rows of STMT. */
static inline void batch_next(struct batch *b, struct quorate_stmt *stmt, int max)
{
    batch_clear(b);
    batch_fill(b, stmt, quorate_step(stmt), max);
}

#endif
