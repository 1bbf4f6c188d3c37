/* insert: rows that become one INSERT with parameters, as a body for /db/execute or /db/request. It does not
 * know where they come from or go.
 *
 * With a key, the body can also hold a SELECT that compares the same rows with those that the table has:
 *
 *     rows of the table with these keys | of them those with the same values
 *
 * rqlite's parameters have no form for a text that looks like x'00' (it is taken for a blob) nor for one that
 * is not UTF-8; those go as a list of bytes and are cast back to text.
 *
 * A packed body is a command (storage/command/command.h) in place of JSON. Its INSERT has one row of
 * parameters, and runs for each row of values: that takes a node a fraction of the time, if it has
 * ABILITY_PACKED_ROWS. */
#ifndef QUORATE_CLI_RECORDS_INSERT_H
#define QUORATE_CLI_RECORDS_INSERT_H

#include <stdarg.h>
#include <stdbool.h>

#include "base/buf.h"

enum { INSERT_COLUMNS_MAX = 2000, INSERT_PARAMETERS_MAX = 32000, INSERT_BODY_MAX = 32 * 1024 * 1024 };

enum insert_type {
    INSERT_NULL,
    INSERT_INTEGER,
    INSERT_REAL,
    INSERT_TEXT,
    INSERT_BLOB, /* its text is as insert_is_blob() wants it */
};

struct insert_value {
    enum insert_type type;
    int64_t integer;
    double real;      /* may be infinite, but is a number */
    const char *text; /* borrowed; a number of CSV has the one that it was read from */
    size_t len;
};

/* What happens where the table has a row with the key. */
enum insert_conflict {
    INSERT_REPLACE, /* that row goes, as does each that has a unique value of the new one; there needs no key
                     */
    INSERT_FAIL,
    INSERT_UPDATE, /* it gets the new values; a conflict in another unique column fails */
};

/* Statements of a body, in this order. */
enum insert_part { INSERT_COMPARISON = 1, INSERT_ROWS = 2 };

struct insert {
    const char *table, *const *names; /* of columns; borrowed until the last body is made */
    unsigned columns, key;            /* names[key] is unique in the table */
    /* With INSERT_UPDATE, so many more names may follow those of the values: columns that keep their values,
     * and are NULL in a new row. SQLite checks constraints before it looks for the key, so the INSERT has to
     * give these values. It cannot be packed. */
    unsigned kept;
    enum insert_conflict conflict;
    struct buf values; /* of all rows, as a command has them */
    unsigned count;    /* rows */
};

/* Whether a text is x'00ff', which SQL and rqlite's parameters take for a blob. */
bool insert_is_blob(const char *text, size_t n);
void insert_init(struct insert *in);
void insert_close(struct insert *in);
/* Begins anew for TABLE and COUNT columns; drops rows that were added. */
void insert_begin(struct insert *in, const char *table, const char *const *names, unsigned count,
                  unsigned key, enum insert_conflict conflict);
/* Adds a row of as many VALUES as there are columns. */
void insert_add(struct insert *in, const struct insert_value *values);
/* Appends COUNT VALUES as a command has them. */
void insert_put_values(struct buf *to, const struct insert_value *values, unsigned count);
/* Whether another row would pass the limits of one statement, or ROWS rows or BYTES bytes are reached. */
bool insert_is_full(const struct insert *in, unsigned rows, size_t bytes);
/* Appends the body with PARTS (enum insert_part) to TO and drops the rows. Errors: Q_NOMEM, Q_TOO_BIG, also
 * of the puts before; Q_INVALID a name that is not UTF-8. */
int insert_finish(struct insert *in, unsigned parts, struct buf *to, struct error *e);

/* Makes BODY, which is empty, a packed one for /db/request. It takes no INSERT_COMPARISON. */
void insert_pack(struct buf *body);
bool insert_is_packed(const struct buf *body);
/* The number of statements in a packed body. */
unsigned insert_count(const struct buf *body);

/* Appends SQL. In FORMAT, %w is a name as SQL quotes it, %Q a text in quotes, %s what goes as it is, and %d
 * an int64_t. */
void insert_format(struct buf *sql, const char *format, ...);
/* Appends such SQL without parameters to the body TO. Errors: as insert_finish(). */
int insert_statement(struct buf *to, struct error *e, const char *format, ...);
int insert_statement_of(struct buf *to, struct error *e, const char *format, va_list args);

#endif
