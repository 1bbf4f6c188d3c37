/* csv: splits a file into rows and fields, as spreadsheets and databases write them (RFC 4180, with any line
 * ends).
 *
 * A quoted field may hold separators, line ends and doubled quotes; blanks around its quotes are dropped. An
 * unquoted field is taken as it is, blanks included.
 *
 * After the escape character, usually \, a quote, separator, line end or escape character is plain text. In
 * unquoted fields, as databases write them, \n \r \t \b \f \v \0 mean the same as in C, and \N alone is NULL.
 * In a file with escapes and no quoting, only escapes change the text of a field, and an empty field is the
 * empty text. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_CSV_H
#define QUORATE_CLI_IMPORT_RECORDS_CSV_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/buf.h"

enum { CSV_FIELDS_MAX = 1999, CSV_ROW_MAX = 4 * 1024 * 1024, CSV_NO_SEPARATOR = 256 };
enum { CSV_SPREADSHEET_DIGITS = 15 }; /* a spreadsheet rounds a longer integer */

struct csv_field {
    uint32_t at, len; /* the field's offset and length in the row's text buffer; a NUL follows the field */
    bool quoted, is_null;
    bool was_guarded; /* true if an apostrophe before a formula was removed */
};

struct csv {
    FILE *from;
    /* The field separator and the quote character. The latter is -1 if fields are never quoted. */
    int separator, quote;
    int escape;        /* The file's escape character, usually a backslash, or 0 if it has none. */
    bool drops_blanks; /* drop blanks at the start of an unquoted field */
    bool drops_guards; /* drop the apostrophes of csv_formula_at() from quoted fields */
    /* True if only a first apostrophe is dropped, and only if nothing else in the field needs quotes. */
    bool keeps_inner_guards;
    bool has_returns; /* true once a line has ended with CR or CRLF */
    uint64_t line;    /* number of the next line to read, from 1 */
    /* The next fields describe the CSV row that was read last. */
    uint64_t first_line;
    size_t bytes; /* The number of bytes that the current row occupies in the file. */
    struct buf text;
    struct csv_field fields[CSV_FIELDS_MAX + 1];
    unsigned count;
    bool is_empty; /* true if every field of the row is unquoted, and empty or blank */
};

/* The position in the file at which a line begins. */
struct csv_place {
    off_t at;
    uint64_t line;
};

/* Initializes the reader C. The stream FROM must stay open while C is in use. */
void csv_init(struct csv *c, FILE *from, int separator, int quote);
void csv_close(struct csv *c);
/* Reads the next row, or sets RET_END if there is none. Drops empty fields beyond CSV_FIELDS_MAX. Errors:
 * Q_INVALID, with the line, for wrong quoting, and Q_TOO_BIG; after these two, reading may continue with the
 * next line. Also Q_IO, Q_NOMEM. */
[[nodiscard]] int csv_next(struct csv *c, bool *ret_end, struct error *e);
/* Skips the rest of the line, ignoring quotes. Returns false if the file ends before the line does. */
bool csv_skip_line(struct csv *c);
/* Returns the position of the next row, for csv_return(). The file must be seekable. */
struct csv_place csv_place(const struct csv *c);
[[nodiscard]] int csv_return(struct csv *c, struct csv_place place, struct error *e);
/* True if a formula may begin at offset AT of TEXT, when a spreadsheet splits at , ; | a tab or a blank.
 * Quotes do not help under another separator, so an export inserts an apostrophe there. Apostrophes at AT are
 * ignored, so that import can always remove one. */
bool csv_formula_at(const char *text, size_t n, size_t at);
/* True if the file has an escape character and no quoting, like the output of PostgreSQL's COPY. */
bool csv_is_copy(const struct csv *c);
/* Returns the NUL-terminated text of FIELD in the current row. */
const char *csv_text(const struct csv *c, unsigned field);

#endif
