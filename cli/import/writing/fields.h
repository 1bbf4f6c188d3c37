/* fields: maps each field of the imported objects to a column of the table.
 *
 * JSON distinguishes Name from name; SQL does not. Two fields of one object never share a column: the second
 * goes to name_2 (the third to name_3), also in later objects. Otherwise a field goes to the column with its
 * name, ignoring case, so a file need not match the case of the table's columns. */
#ifndef QUORATE_CLI_IMPORT_WRITING_FIELDS_H
#define QUORATE_CLI_IMPORT_WRITING_FIELDS_H

#include "cli/import/records/records.h"
#include "cli/import/writing/affinity.h"

/* The maximum number of columns of an imported table. It leaves room for the rowid in an INSERT. */
enum { FIELDS_COLUMNS_MAX = INSERT_COLUMNS_MAX - 1 };

struct fields {
    char *columns[INSERT_COLUMNS_MAX]; /* the table's column names */
    char *types[INSERT_COLUMNS_MAX];   /* The declared SQL type of each table column. */
    enum affinity affinities[INSERT_COLUMNS_MAX];
    /* For each table column, true if it is generated or has a default other than NULL. */
    bool has_default[INSERT_COLUMNS_MAX];
    bool is_generated[INSERT_COLUMNS_MAX], is_key[INSERT_COLUMNS_MAX];
    bool needs_value[INSERT_COLUMNS_MAX]; /* For each table column, true if it is NOT NULL or in the key. */
    bool is_old[INSERT_COLUMNS_MAX];      /* For each table column, true if it existed before this import. */
    enum stored_keys stored_keys[INSERT_COLUMNS_MAX]; /* 0 unless the column is a key without a type */
    /* For each table column, true once it has had a value, and once a value has not fitted its type. */
    bool has_begun[INSERT_COLUMNS_MAX], has_misfit[INSERT_COLUMNS_MAX];
    unsigned notes; /* the number of notes on inferred types */
    /* For each column, the number of the last imported object that had a field for it. */
    uint64_t used_by[INSERT_COLUMNS_MAX];
    unsigned column_count;
    /* The index of the column that only the input's key field may fill, or -1 if there is none. */
    int reserved;
    char *names[INSERT_COLUMNS_MAX]; /* the names of the fields seen in the imported objects */
    unsigned column_of[INSERT_COLUMNS_MAX];
    /* The number of field names seen in the input, and the index of the one that was last looked up. */
    unsigned count, last;
    uint64_t object;
    struct reporter *reporter;
};

/* REPORTER gets the notes on columns, and may be NULL. */
void fields_init(struct fields *f, struct reporter *reporter);
void fields_close(struct fields *f);

/* Adds a column with its declared TYPE. Errors: Q_TOO_BIG beyond FIELDS_COLUMNS_MAX columns. */
[[nodiscard]] int fields_add_column(struct fields *f, const char *name, const char *type, struct error *e);
/* Errors: Q_INVALID if the numbers of a CSV column with these FACTS have two readings for COLUMN. */
[[nodiscard]] int fields_check_column(const struct fields *f, unsigned column,
                                      const struct column_facts *facts, struct error *e);
/* Converts VALUE, from line LINE, to what COLUMN stores (affinity.h), and reports the notes on that column
 * once. Errors: Q_INVALID if the value would change, or may mean another. */
[[nodiscard]] int fields_convert(struct fields *f, unsigned column, uint64_t line, struct insert_value *value,
                                 struct error *e);
/* Returns the index of the column NAME, ignoring case as SQL does, or -1. */
int fields_find_column(const struct fields *f, const char *name);
/* Reserves the table column COLUMN, so that only the input's key field NAME can fill it. If NAME is NULL, no
 * field can. Errors: as fields_match(). */
[[nodiscard]] int fields_reserve(struct fields *f, int column, const char *name, struct error *e);

/* Maps each of an object's COUNT fields to a column. Adds missing columns with the TYPES of their fields
 * (untyped if TYPES is NULL). Errors: Q_TOO_BIG for too many fields or columns. */
[[nodiscard]] int fields_match(struct fields *f, const char *const *names, const char *const *types,
                               unsigned count, struct error *e);

/* True if the last object passed to fields_match() has a field for COLUMN. */
static inline bool fields_are_giving(const struct fields *f, unsigned column)
{
    return f->used_by[column] == f->object;
}

/* True if any object imported so far had a field for the table column COLUMN. */
static inline bool fields_have_given(const struct fields *f, unsigned column)
{
    return f->used_by[column] != 0;
}

/* Returns the column of the field NAME, or -1 if the field has none yet. */
int fields_column(struct fields *f, const char *name);

/* Returns the value of the field NAME in RECORD, or NULL if RECORD has no such field. */
const struct insert_value *fields_value_of(const struct record *record, const char *name);

enum { FIELDS_NUMBER_MAX = 64 };
/* Returns VALUE as text for use in a key. A number that has no text of its own is formatted into the buffer
 * NUMBER. */
const char *fields_text(const struct insert_value *value, char number[FIELDS_NUMBER_MAX], size_t *ret_len);
/* Gets the key from the field NAME. Errors: Q_INVALID if the field is missing, null or an array. */
[[nodiscard]] int fields_key(const struct record *record, const char *name,
                             const struct insert_value **ret_value, struct error *e);

#endif
