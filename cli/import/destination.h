/* destination: the table that an import fills: what the cluster has of it, and the columns that the file
 * adds. These are collected first, and created in one write. Errors of all functions: those of import_ask().
 */
#ifndef QUORATE_CLI_IMPORT_DESTINATION_H
#define QUORATE_CLI_IMPORT_DESTINATION_H

#include "cli/import/import.h"

/* Zeroed, but for the first two. */
struct destination {
    struct import *im;
    const char *key; /* the field that is the primary key; NULL: none */
    struct fields fields;
    unsigned existing; /* the first so many columns are in the cluster; 0: there is no table */
    int line;          /* the column IMPORT_LINE_COLUMN of a table that import has created; -1: none */
    int rowid;         /* the column that is INTEGER PRIMARY KEY; -1: none */
};

void destination_close(struct destination *t);

/* Reads the columns, and forgets those that were collected. Without a table, the first one is the key or
 * IMPORT_LINE_COLUMN; a file with FROM's columns may leave no room for the latter. */
int destination_read(struct destination *t, const struct records *from, struct error *e);
/* Reads the records of FROM up to the limit, collects their columns, and returns to where it began. So a
 * record that cannot be read is an error before anything is written. CHECK, unless NULL, may refuse each.
 * Errors: those of records.h and of CHECK. */
int destination_survey(struct destination *t, struct records *from,
                       int (*check)(void *ctx, const struct record *record, struct error *e), void *ctx,
                       uint64_t *ret_records, struct error *e);
/* Creates the table, or the columns that it lacks. A table is read again, since another import may have been
 * first. */
int destination_create(struct destination *t, const struct records *from, struct error *e);

struct destination_facts {
    bool has_rows;
    const char *rowid; /* SQL's name for the rowid; NULL: it does not tell which rows an INSERT has added */
    bool never_reuses; /* a rowid: AUTOINCREMENT */
    int64_t last;      /* the highest rowid; 0: none */
};

/* Of a table that exists. */
int destination_look(const struct destination *t, struct destination_facts *ret_facts, struct error *e);
/* Q_CONFLICT if rows of a table may refer to those of this one: they would be deleted, too, or lose their
 * parents. */
int destination_check_unreferenced(const struct destination *t, struct error *e);
/* Whether a column that import has made TEXT has numbers in FROM; NULL, or its name. FROM's columns must have
 * been matched. */
const char *destination_text_for_numbers(struct destination *t, const struct records *from);
/* Builds a table that import has created anew, with its rows, indexes and triggers, if its columns do not fit
 * FROM's: those that are TEXT and get numbers lose their type. In an empty table all get the type that they
 * have in FROM, and those go that FROM does not have and the schema does not use. Then as destination_read().
 */
int destination_refit(struct destination *t, const struct records *from, struct error *e);

#endif
