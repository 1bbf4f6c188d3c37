/* affinity: converts an imported value to what a column of some declared type stores, and tells whether that
 * changes the value. The rules are those of SQLite's type affinity, and decision 74. */
#ifndef QUORATE_CLI_IMPORT_WRITING_AFFINITY_H
#define QUORATE_CLI_IMPORT_WRITING_AFFINITY_H

#include "cli/import/records/column_type.h"

/* From AFFINITY_OTHER on, SQLite converts a text that looks like a number. */
enum affinity {
    AFFINITY_TEXT,
    AFFINITY_NONE,
    AFFINITY_BLOB,
    AFFINITY_OTHER, /* a type that does not mean numbers, such as DATE or UUID */
    AFFINITY_BOOLEAN,
    AFFINITY_INTEGER,
    AFFINITY_DECIMAL,
    AFFINITY_REAL,
};

enum affinity_fit {
    FIT_EXACT,
    FIT_AS_TEXT,   /* The value is stored unchanged, as text in a column for another type. */
    FIT_CHANGES,   /* The column would store another value, as 7 for 007. */
    FIT_NOTATION,  /* The value is a number only with another --decimal. */
    FIT_NULL_WORD, /* The value may mean NULL, such as NA. */
};

enum affinity affinity_of(const char *type);
/* Converts VALUE for a column. With RESTORES_TYPES, a column without a type gets each bare number of an
 * export as a number, even if other values are texts. */
enum affinity_fit affinity_convert(enum affinity affinity, bool restores_types, struct insert_value *value);
/* The types that a key column without a type has stored. */
enum stored_keys { STORED_NUMBERS = 1, STORED_TEXTS = 2 };
/* Gives the key VALUE from a CSV file the type of the STORED keys, since 12 would not find the row of '12'.
 */
void affinity_match_keys(enum stored_keys stored, struct insert_value *value);
/* True if a column would store a number of a CSV column with these FACTS in which a point may mark thousands.
 */
bool affinity_doubts_points(enum affinity affinity, const struct column_facts *facts);
/* False if no value of a CSV column with these FACTS can be refused. */
bool affinity_may_refuse(enum affinity affinity, const struct column_facts *facts);

#endif
