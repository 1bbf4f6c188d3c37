/* fields: which column of a table each field of the imported objects goes to.
 *
 * SQL does not distinguish Name from name, JSON does. Two fields of one object never share a column: the
 * second of them goes to name_2, then name_3, and stays there in later objects. Otherwise a field goes to the
 * column whose name is equal to SQL, so files may spell the columns of a table as they like. */
#ifndef QUORATE_CLI_IMPORT_FIELDS_H
#define QUORATE_CLI_IMPORT_FIELDS_H

#include <stdbool.h>

#include "cli/records/records.h"

enum { FIELDS_COLUMNS_MAX = INSERT_COLUMNS_MAX - 1 }; /* of a table: its rowid is read with them */

struct fields {
    char *columns[INSERT_COLUMNS_MAX];   /* of the table */
    char *types[INSERT_COLUMNS_MAX];     /* that they are declared with */
    bool holds_text[INSERT_COLUMNS_MAX]; /* the column makes texts of numbers */
    bool holds_blobs[INSERT_COLUMNS_MAX];
    bool has_default[INSERT_COLUMNS_MAX]; /* other than NULL */
    uint64_t used_by[INSERT_COLUMNS_MAX]; /* the last object that uses the column */
    unsigned column_count;
    int reserved;                    /* the column of the key, which other fields do not get; -1: none */
    char *names[INSERT_COLUMNS_MAX]; /* of fields */
    unsigned column_of[INSERT_COLUMNS_MAX];
    unsigned count, last; /* last: the field that was found last */
    uint64_t object;
};

void fields_init(struct fields *f);
void fields_close(struct fields *f);

/* A column that the table has, with the TYPE that it was declared with. Errors: Q_TOO_BIG more than
 * FIELDS_COLUMNS_MAX. */
int fields_add_column(struct fields *f, const char *name, const char *type, struct error *e);
/* The column that was added last has this DEFAULT, as SQL; "": none. */
void fields_set_default(struct fields *f, const char *sql);
/* What VALUE is in the column: 1.50 stays that where it becomes text, and x'00' is a blob among blobs. */
struct insert_value fields_value(const struct fields *f, unsigned column, const struct insert_value *value);
/* The column with this name as SQL compares names, or -1. */
int fields_find_column(const struct fields *f, const char *name);
/* COLUMN is for the key alone, whose field is NAME; NULL: for no field. Errors: as fields_match(). */
int fields_reserve(struct fields *f, int column, const char *name, struct error *e);

/* Gives each of the COUNT fields of an object a column, and adds those that are missing, with the TYPES of
 * their fields (NULL: none). Errors: Q_TOO_BIG too many fields or columns. */
int fields_match(struct fields *f, const char *const *names, const char *const *types, unsigned count,
                 struct error *e);

/* Whether the last object of fields_match() has a field for the column; whether any has had one. */
static inline bool fields_are_giving(const struct fields *f, unsigned column)
{
    return f->used_by[column] == f->object;
}

static inline bool fields_have_given(const struct fields *f, unsigned column)
{
    return f->used_by[column] != 0;
}

/* The column of a field that has one, else -1. */
int fields_column(struct fields *f, const char *name);

/* The value of the field NAME; NULL: RECORD has none. */
const struct insert_value *fields_value_of(const struct record *record, const char *name);

enum { FIELDS_NUMBER_MAX = 64 };
/* VALUE as the text of a key: its own, or a number's digits in NUMBER. */
const char *fields_text(const struct insert_value *value, char number[FIELDS_NUMBER_MAX], size_t *ret_len);
/* The value of the field NAME, as a key. Errors: Q_INVALID there is none, or it is null or an array. */
int fields_key(const struct record *record, const char *name, const struct insert_value **ret_value,
               struct error *e);

#endif
