/* table: cells that become aligned columns of text. It does not know what they say.
 *
 * Control characters are printed as escapes, so that a value can neither break the table nor command the
 * terminal. A column's width is counted in characters, not bytes. A large table waits in a temporary
 * file. */
#ifndef QUORATE_CLI_COMMON_TABLE_H
#define QUORATE_CLI_COMMON_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "base/buf.h"

enum { TABLE_COLUMNS_MAX = 2000 };

struct table {
    unsigned columns;
    struct buf text; /* the cells, each terminated */
    FILE *file;      /* those before them, in a large table; NULL: none */
    bool *right;     /* the columns that are aligned to the right; may be set */
    size_t *width;   /* of each column; may be set: longer cells are cut, and end in "...". 0: any */
    size_t cells;
    bool headless; /* the first row is no heading */
    bool brief;    /* the last column is left out if only its heading has text */
};

/* COLUMNS is 1 to TABLE_COLUMNS_MAX. */
void table_init(struct table *t, unsigned columns);
/* The same with its HEADING: names with | between them. A > before a name aligns its column to the right. */
void table_begin(struct table *t, const char *heading);
void table_close(struct table *t);
/* The next cell, row by row; the first row is the heading. Copied. */
void table_add(struct table *t, const char *text);
void table_add_bytes(struct table *t, const void *p, size_t n);
void table_addf(struct table *t, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints the whole rows. Errors: Q_NOMEM, Q_TOO_BIG, those of the file, also of the puts before. */
int table_print(const struct table *t, FILE *to, struct error *e);
/* Prints to standard output, and closes. Errors: the same. */
int table_end(struct table *t, struct error *e);

#endif
