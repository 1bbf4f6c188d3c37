/* records: reads the rows of an imported file one at a time, through one interface for all formats.
 *
 * The input is UTF-8 (text_reader.h ensures that). Errors of all functions: Q_INVALID, with the line and what
 * is wrong there; Q_TOO_BIG, Q_IO, Q_NOMEM. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_RECORDS_H
#define QUORATE_CLI_IMPORT_RECORDS_RECORDS_H

#include <stdio.h>
#include <sys/types.h>

#include "cli/import/records/column_type.h"
#include "cli/import/records/insert.h"

enum { RECORD_MAX_BYTES = 4 * 1024 * 1024, RECORDS_NULLS_MAX = 16 };

/* One row of the input. All pointers are borrowed until the next records_next(). */
struct record {
    uint64_t line; /* the number of the input line in which the record begins */
    size_t bytes;  /* The record's size in the input file, including any separators before it. */
    /* The value to store if the record is imported as a key-value entry. For CSV and JSON, this is the whole
     * record as one JSON object. */
    const char *text;
    size_t text_len;
    unsigned count; /* the number of fields in the record */
    const char *const *names;
    /* For each field, the SQL type to declare if a column is created for it, such as "TEXT" or "". The
     * pointer is NULL if the input has no types. */
    const char *const *types;
    const struct insert_value *values;
    /* For each value, a hash of its original JSON type if the conversion lost that type, as when true becomes
     * 1 or an $oid becomes text. The pointer is NULL if the input is not JSON. */
    const uint32_t *forms;
    /* The same record with its MongoDB dates as release 0.2 formatted them (mongo.h). It is NULL if that
     * makes no difference. */
    const struct record *former;
};

enum { RECORD_FORM_ARRAY = '[' }; /* In record.forms, this value marks a field that was a JSON array. */

/* Returns value I of RECORD with its dates as release 0.2 formatted them, or NULL if that makes no
 * difference. */
const struct insert_value *record_former_value(const struct record *record, unsigned i);

/* A read position in the input file. */
struct records_place {
    off_t at;
    /* The line number at this file position and, for JSON and SQLite input, the number of records before
     * it. */
    uint64_t line, records;
    bool in_array;
};

struct records {
    FILE *from;
    bool owns_from;
    /* PLACE is the current read position; its file offset is not kept up to date. BEFORE is the position
     * before the record that was read last. */
    struct records_place place, before;
    /* True if the file has no column names. The fields then have generated names, and are matched by
     * position. */
    bool unnamed;
    /* The column names and types that are known before any record is read; may be empty. Of its values, which
     * only CSV has, only the facts are valid. */
    struct record columns;
    /* If the input format defines its own table, KEY names the key column, and SCHEMA is the SQL that follows
     * "CREATE TABLE t (". If they are NULL, the caller chooses. */
    const char *key, *schema;
    uint64_t rows, skipped; /* CSV only: the numbers of valid rows, and of malformed rows that are skipped */
    /* CSV only: the number of ROWS that are empty, although the user has not said that such lines are rows,
     * and the line of the first. The caller may set SKIPS_EMPTY before it reads a record. */
    uint64_t empty_rows, empty_line;
    bool skips_empty;
    int (*next)(struct records *r, struct record *ret_record, bool *ret_end, struct error *e);
    void (*free)(struct records *r);
};

/* Creates a reader for the stanzas of a Debian package list. FROM must outlive the reader. */
struct records *records_deb822_new(FILE *from);

struct records_json_options {
    /* The name of the top-level JSON field that holds the rows, or NULL to detect it (json_tables.h). */
    const char *rows;
    const char *table; /* the name of the table that is imported into, or NULL */
    bool is_plain;     /* If true, files from MongoDB and TinyDB are read as ordinary JSON. */
    /* True if the JSON was converted from BSON. The user is then not told that the file comes from
     * MongoDB. */
    bool is_bson;
    /* If true, MongoDB's wrappers such as $oid are removed from the record's JSON (record.text), and not only
     * from its field values. */
    bool wants_text;
    /* Extra options, such as " --replace", for messages that advise the user to import the file again. */
    const char *again;
    /* Points to a bit mask, initially 0, of the notes already shown for this file. The reader keeps the
     * pointer, which may be NULL. */
    unsigned *told;
    struct reporter *reporter; /* may be NULL */
};

/* Opens a reader for JSON objects: one per line, spread over lines, in an array, or in a table within a
 * single top-level object. FROM must outlive the reader. */
[[nodiscard]] int records_json_open(FILE *from, const struct records_json_options *options,
                                    struct records **ret_records, struct error *e);

/* The type that the user gives a column. */
struct records_type {
    /* The column's name; NULL applies the type to all columns that have none of their own. */
    const char *column;
    size_t len;
    enum column_kind kind;
};

struct records_csv_options {
    int separator; /* the field separator; 0: detect it */
    /* The CSV field separator to prefer during detection, such as a tab for a TSV file; 0 if none. */
    int likely_separator;
    int quote;  /* the quote character; 0: the double quote; -1: no quoting */
    int escape; /* The CSV escape character, such as the backslash in \", or 0 if there is none (csv.h). */
    int64_t header; /* The line number of the CSV header; 0 if the file has no header, or -1 to detect it. */
    /* The decimal separator in CSV numbers: ',' for 1.234,50, '.' for 1,234.50, or 0 for 1234.50 without
     * thousands separators. */
    int decimal;
    /* True if the file begins with a byte order mark, as CSV for spreadsheets does. The reader then removes
     * the apostrophes before formulas (csv.h). */
    bool for_spreadsheets;
    /* Whether a row without values is a row of NULLs (1), or skipped (-1). 0: it is a row in a file that has
     * the form of `quorate sql --csv`. */
    int empty_rows;
    bool has_table;     /* If true, the caller reports the notes on types, since they depend on the table. */
    bool skip_bad;      /* If true, malformed CSV rows are skipped instead of causing an error. */
    bool wants_text;    /* If true, the reader also returns each CSV row as a JSON object, in record.text. */
    uint64_t last_line; /* CSV rows that begin after this line number are not imported; 0 means no limit. */
    /* Extra options, such as " --replace", for messages that advise the user to import the file again. May be
     * NULL. */
    const char *again;

    /* The texts that mean NULL (--null). In quotes, they mean NULL only in a numeric column. NULL ends the
     * list. */
    const char *null_texts[RECORDS_NULLS_MAX + 1];
    /* The column types that the user chose. The array must outlive the reader. */
    const struct records_type *types;
    unsigned type_count;
    struct reporter *reporter; /* may be NULL */
};

/* Creates a CSV reader. It scans the whole file first, so a malformed row fails before any record is
 * returned, and each column has one type. Notes say what it decided and left out. FROM must
 * outlive the reader. */
[[nodiscard]] int records_csv_new(FILE *from, const struct records_csv_options *options,
                                  struct records **ret_records, struct error *e);

/* Frees R, which may be NULL. */
void records_free(struct records *r);
/* Reads the next record. At the end of the input, sets RET_END and leaves RET_RECORD unset. */
[[nodiscard]] int records_next(struct records *r, struct record *ret_record, bool *ret_end, struct error *e);
/* Copies input that is not seekable into a temporary file, so that records_return() can seek back in it. Call
 * it before reading the first record. */
[[nodiscard]] int records_keep(struct records *r, struct error *e);
/* Returns the current read position. Its offset is negative in a pipe. */
struct records_place records_here(const struct records *r);
/* Seeks back to PLACE, from records_here() or r->before, so that records_next() returns that record again. */
[[nodiscard]] int records_return(struct records *r, const struct records_place *place, struct error *e);

/* A pass over the records that writes none of them. */
struct records_scan {
    int (*each)(void *ctx, const struct record *record, struct error *e);
    void *ctx;
    uint64_t limit; /* the most records to read */
    struct reporter *reporter;
    const char *done;     /* for the progress, such as "checked" */
    uint64_t bytes_total; /* 0 if it is unknown */
};

/* Calls scan->each() for the remaining records of a seekable input, and seeks back. RET_COUNT may be NULL.
 * Errors also: those of scan->each(). */
[[nodiscard]] int records_scan(struct records *r, const struct records_scan *scan, uint64_t *ret_count,
                               struct error *e);

/* ---- helpers for the readers of each format ---- */

/* Reports progress. A reader that scans the file before it returns any record calls this for each row. */
void records_show_progress(const struct records *r, struct reporter *reporter, uint64_t rows);
/* Sets E from errno for a read that failed in line LINE, and returns its code. */
[[nodiscard]] int records_read_error(uint64_t line, struct error *e);

#endif
