/* destination: the table that an import fills: its columns in the cluster, and those that the file adds. New
 * columns are collected, then created in one write. Errors of all functions: as import_ask(). */
#ifndef QUORATE_CLI_IMPORT_WRITING_DESTINATION_H
#define QUORATE_CLI_IMPORT_WRITING_DESTINATION_H

#include "cli/import/writing/import.h"

/* The table that an import fills. The caller sets the fields IM and KEY, and zeroes the rest. */
struct destination {
    struct import *im;
    /* The name of the input field that is the table's primary key, or NULL if there is none. */
    const char *key;
    struct fields fields;
    /* The number of columns that the table already has in the cluster, or 0 if it does not exist. They are
     * listed before the columns that the import will add. */
    unsigned existing;
    /* The index of the column _line, which numbers the rows of a table that an import created; -1 if none. */
    int line;
    bool is_created; /* true if this import has created the table, or chosen its types again */
    int rowid;       /* The index of the table's INTEGER PRIMARY KEY column, or -1 if it has none. */
};

void destination_close(struct destination *t);

/* Adds to T's column list a column of TABLE, which ROW describes as PRAGMA table_xinfo does. Skips a hidden
 * column of a virtual table. */
[[nodiscard]] int destination_take_column(struct destination *t, const char *table, const json_t *row,
                                          struct error *e);
/* Asks which types the key COLUMN of TABLE has stored, unless it declares one. */
[[nodiscard]] int destination_read_keys(struct destination *t, const char *table, unsigned column,
                                        struct error *e);
/* Replaces T's column list with the table's columns in the cluster. If the table does not exist, the list
 * gets the first column to create: the key, or else _line, which numbers the rows. Omits _line if the input
 * FROM already has the maximum number of columns. */
[[nodiscard]] int destination_read(struct destination *t, const struct records *from, struct error *e);
/* Reads the records of FROM (at most --limit), collects their columns, and seeks back, so that an unreadable
 * record, or a value that its column would change, fails before anything is written. CHECK, unless NULL, may
 * refuse a record. RET_RECORDS may be NULL. Errors: those of records.h and of CHECK. */
[[nodiscard]] int destination_survey(struct destination *t, struct records *from,
                                     int (*check)(void *ctx, const struct record *record, struct error *e),
                                     void *ctx, uint64_t *ret_records, struct error *e);
/* Does the same for the values of a CSV file, whose field I goes to the column COLUMN_OF[I]. Reads the file
 * only if a value may be refused. */
[[nodiscard]] int destination_check_values(struct destination *t, struct records *from,
                                           const unsigned *column_of, struct error *e);
/* Creates the destination table, or adds its missing columns. After a CREATE, reads the columns back, because
 * a concurrent import may have created the table first. */
[[nodiscard]] int destination_create(struct destination *t, const struct records *from, struct error *e);

struct destination_facts {
    bool has_rows;
    /* The name by which SQL can refer to the table's rowid. It is NULL if rowids cannot tell which rows an
     * import has inserted. */
    const char *rowid;
    bool never_reuses; /* true if the table has AUTOINCREMENT, so that no rowid is reused */
    int64_t last;      /* The highest rowid in the destination table, or 0 if there is none. */
};

/* Asks the cluster whether the destination table has rows, and how it assigns rowids. The table must
 * exist. */
[[nodiscard]] int destination_look(const struct destination *t, struct destination_facts *ret_facts,
                                   struct error *e);
/* Returns Q_CONFLICT if a foreign key refers to this table: a delete would cascade or leave orphans. */
[[nodiscard]] int destination_check_unreferenced(const struct destination *t, struct error *e);
/* Returns the name of a TEXT column for which the input FROM has numbers, or NULL. The input's fields must
 * already be mapped to columns by fields_match(). */
const char *destination_text_for_numbers(struct destination *t, const struct records *from);
/* If an import created the table and its columns do not fit the input FROM, rebuilds the table with its rows,
 * indexes and triggers. TEXT columns that receive numbers lose their type. In an empty table, all columns
 * take their type from FROM, and columns that neither FROM nor the schema uses are dropped. Then calls
 * destination_read(). */
[[nodiscard]] int destination_refit(struct destination *t, const struct records *from, struct error *e);

#endif
