/* sql_result: the answer of /db/request, for people and for scripts. */
#ifndef QUORATE_CLI_SQL_SQL_RESULT_H
#define QUORATE_CLI_SQL_SQL_RESULT_H

#include <signal.h>
#include <stdbool.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/error.h"

enum sql_mode {
    SQL_MODE_TABLE,       /* aligned columns */
    SQL_MODE_CSV,         /* RFC 4180 with \n, exact: NULL is an empty field, an empty text "" */
    SQL_MODE_SPREADSHEET, /* CSV in which no text is a formula, and no code becomes a number or a date */
    SQL_MODE_JSON,        /* an array of objects for each result */
    SQL_MODE_LINE,        /* a line for each value */
    SQL_MODE_LIST,        /* values and a separator, nothing else */
    SQL_MODE_COUNT,
};
enum sql_header { SQL_HEADER_AUTO, SQL_HEADER_ON, SQL_HEADER_OFF }; /* AUTO: off for lists */

enum { SQL_FORMAT_TEXT_MAX = 32, SQL_FORMAT_WIDTHS = 32 };

struct sql_format {
    enum sql_mode mode;
    enum sql_header header;
    bool has_null_text; /* else NULL in tables, nothing elsewhere */
    char null_text[SQL_FORMAT_TEXT_MAX];
    char separator[SQL_FORMAT_TEXT_MAX]; /* "": , in CSV and | in lists */
    bool times;                          /* say how long each statement took */
    int width[SQL_FORMAT_WIDTHS];        /* of the first columns of a table; below 0: to the right; 0: any */
    /* Of one answer: */
    bool all_or_none; /* the statements were a transaction: after an error none of them has a result */
    bool terminal;    /* it ends on one: control characters are escaped */
    const struct buf
        *changes; /* a byte for each statement: 1 for INSERT, UPDATE or DELETE. NULL: not known */
    const volatile sig_atomic_t *cancel; /* as in struct client */
};

extern const char *const sql_mode_names[SQL_MODE_COUNT];
/* Errors: Q_INVALID, names those that there are. */
int sql_mode_parse(const char *name, enum sql_mode *ret_mode, struct error *e);

/* Prints each result of BODY, which may have any size: rows as FORMAT says, writes as a line in tables and
 * not at all elsewhere. Ends early if TO fails, which the caller sees there. Errors: Q_SQL with SQLite's
 * words if a statement failed (the others are printed all the same), Q_UNKNOWN and Q_IO for an error of the
 * whole request, Q_CORRUPT for what is not such an answer, Q_CLOSED cancelled. FORMAT and TO NULL: prints
 * nothing. */
int sql_result_print(FILE *body, const struct sql_format *format, FILE *to, struct error *e);
/* The same errors, printing nothing. */
int sql_result_check(const struct buf *body, struct error *e);

#endif
