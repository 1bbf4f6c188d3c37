/* records: the rows of a file that is imported, one after the other, whatever its format is.
 *
 * The text is UTF-8 (text_input.h sees to that). Errors of all functions: Q_INVALID names the line and what
 * is wrong there, Q_TOO_BIG, Q_IO, Q_NOMEM. */
#ifndef QUORATE_CLI_RECORDS_RECORDS_H
#define QUORATE_CLI_RECORDS_RECORDS_H

#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

#include "cli/common/progress.h"
#include "cli/records/column_type.h"
#include "cli/records/insert.h"

enum { RECORD_MAX_BYTES = 4 * 1024 * 1024, RECORDS_NULLS_MAX = 16 };

/* Everything in it is borrowed until the next call. */
struct record {
    uint64_t line;    /* in which it begins */
    size_t bytes;     /* of input, with what stands before it */
    const char *text; /* the record as one JSON object, for an entry */
    size_t text_len;
    unsigned count; /* of fields */
    const char *const *names;
    const char *const *types; /* that a new column gets, such as "TEXT" or ""; NULL: none has one */
    const struct insert_value *values;
    /* Of JSON, else NULL. For each value, a hash of the types that it has lost, such as $oid or true. */
    const uint32_t *forms;
    /* The record as release 0.2 read it, if its dates had another form there (mongo.h); else NULL. */
    const struct record *former;
};

enum { RECORD_FORM_ARRAY = '[' }; /* the form of each array */

/* Value I as release 0.2 read it; NULL: it is the same. */
const struct insert_value *record_former_value(const struct record *record, unsigned i);

/* Where a file is read. */
struct records_place {
    off_t at;
    uint64_t line, records; /* records: before this place; only JSON counts them */
    bool in_array;
};

struct records {
    FILE *from;
    bool owns_from;
    struct records_place place, before; /* place.at is only set in BEFORE; BEFORE: the last record */
    bool unnamed;                       /* the names of fields are made up: only their order counts */
    struct record columns;              /* names and types that are known without a record; count 0: none */
    const char *key, *schema; /* the column that is the key, and what follows "CREATE TABLE t (" for these
                               * columns; NULL: both are up to the caller */
    uint64_t rows, skipped;   /* of CSV: records, and bad rows that are left out */
    bool has_advised;         /* an error has proposed encodings */
    int (*next)(struct records *r, struct record *ret_record, bool *ret_end, struct error *e);
    void (*free)(struct records *r);
};

/* Stanzas of a Debian package list. FROM is kept. */
struct records *records_deb822_new(FILE *from);

struct records_json_options {
    const char *rows;  /* the field of the file's object that has the rows; NULL: found (json_tables.h) */
    const char *table; /* that will be filled; may be NULL */
    bool is_plain;     /* files of MongoDB and TinyDB are JSON like any other */
    bool is_bson;      /* the file was BSON: no note tells that it is of MongoDB */
    bool wants_text;   /* the text of a record has the values of MongoDB unwrapped, too */
    const char *again; /* notes put it behind an option that they propose */
    unsigned *told;    /* kept: the notes that readers of this file have given, at first 0; may be NULL */
};

/* JSON objects: one a line, on several lines, in an array, or in a table within the file's one object. FROM
 * is kept. */
int records_json_open(FILE *from, const struct records_json_options *options, struct records **ret_records,
                      struct error *e);

/* The type that the user gives a column. */
struct records_type {
    const char *column; /* NULL: all that have no other */
    size_t len;
    enum column_kind kind;
};

struct records_csv_options {
    int separator;         /* 0: the one that suits the file */
    int likely_separator;  /* tried before the others; 0: none */
    int quote;             /* 0: '"'; -1: none */
    int escape;            /* the character behind it is itself, as in \"; 0: none (csv.h) */
    int64_t header;        /* the line of the column names; 0: there is none; -1: found */
    int decimal;           /* ',': numbers are written 1.234,50; '.': 1,234.50; 0: 1234.50 */
    bool for_spreadsheets; /* the file begins with a byte-order mark: "'=1" in quotes is the text =1 */
    bool skip_bad;         /* leave out rows that cannot be read */
    bool wants_text;       /* struct record has its text */
    uint64_t last_line;    /* rows that begin behind it are left out; 0: none */
    const char *again;     /* notes put it behind an option that they propose; may be NULL */

    const char *null_texts[RECORDS_NULLS_MAX]; /* fields that mean NULL: without quotes, or among numbers */
    const struct records_type *types;          /* kept */
    unsigned type_count;
};

/* Rows of fields with separators between them. Reads all of the file first: a row that cannot be read is an
 * error before any record is given, and a column has one type. Notes on standard error say what was decided
 * and left out. FROM is kept. */
int records_csv_new(FILE *from, const struct records_csv_options *options, struct records **ret_records,
                    struct error *e);

void records_free(struct records *r); /* NULL is fine */
/* RET_END: there is none; RET_RECORD is not set then. */
int records_next(struct records *r, struct record *ret_record, bool *ret_end, struct error *e);
/* Makes records_return() possible, before the first record: what can be read only once goes into a temporary
 * file. */
int records_keep(struct records *r, struct error *e);
/* The last record is given again by the next records_next(). PLACE: an earlier value of r->before. */
int records_return(struct records *r, const struct records_place *place, struct error *e);

/* ---- for the formats ---- */

/* Q_INVALID if text that begins in line LINE is not UTF-8: names the byte, and encodings that fit the file.
 */
int records_check_text(struct records *r, const char *text, size_t n, uint64_t line, struct error *e);
/* To be called for each row of a reading that comes before the first record. */
void records_show_progress(const struct records *r, struct progress *progress, uint64_t rows);
/* What a read that failed in line LINE says. */
int records_read_error(uint64_t line, struct error *e);

#endif
