/* csv: lines of fields with separators between them, as spreadsheets and databases write them (RFC 4180, any
 * line ends). It does not know what the fields mean.
 *
 * A field in quotes may hold separators, line ends and doubled quotes; blanks around the quotes are none of
 * it. Without quotes a field is what stands there, blanks included.
 *
 * With an escape character, mostly \, the quote, separator, line end or escape character behind it is text.
 * Databases write more without quotes: \n \r \t \b \f \v \0 are the characters that C means, and \N alone is
 * NULL. Where there are no quotes, a field is exactly what they wrote, and may be the empty text. */
#ifndef QUORATE_CLI_RECORDS_CSV_H
#define QUORATE_CLI_RECORDS_CSV_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/buf.h"

enum { CSV_FIELDS_MAX = 1999, CSV_ROW_MAX = 4 * 1024 * 1024 };

struct csv_field {
    uint32_t at, len; /* in the row's text; a zero byte is behind it */
    bool quoted, is_null;
};

struct csv {
    FILE *from;
    int separator, quote; /* quote -1: none */
    int escape;           /* 0: none */
    bool drops_blanks;    /* before a field without quotes */
    uint64_t line;        /* the one that is read next, from 1 */
    /* Of the row: */
    uint64_t first_line;
    size_t bytes; /* of input */
    struct buf text;
    struct csv_field fields[CSV_FIELDS_MAX + 1];
    unsigned count;
    bool is_empty; /* no field has more than blanks, or quotes */
};

/* Where a line begins. */
struct csv_place {
    off_t at;
    uint64_t line;
};

/* FROM is kept. */
void csv_init(struct csv *c, FILE *from, int separator, int quote);
void csv_close(struct csv *c);
/* Reads the next row; RET_END: there is none. Empty fields beyond CSV_FIELDS_MAX are left out. Errors:
 * Q_INVALID the line and what is wrong with its quotes; Q_TOO_BIG; reading may go on after both, with the
 * next line. Q_IO, Q_NOMEM. */
int csv_next(struct csv *c, bool *ret_end, struct error *e);
/* Reads over a line, whatever quotes it has. False: the file ends in it. */
bool csv_skip_line(struct csv *c);
/* Of the next row. The file must be seekable. */
struct csv_place csv_place(const struct csv *c);
int csv_return(struct csv *c, struct csv_place place, struct error *e);
/* Whether spreadsheet programs compute a field with this text, or would without the ' before it. */
bool csv_is_formula(const char *text, size_t n);
/* Whether the file is one of a database, with an escape character and without quotes. */
bool csv_is_copy(const struct csv *c);
/* Terminated. */
const char *csv_text(const struct csv *c, unsigned field);

#endif
