/* column_type: infers the type of a CSV column from all its values, and explains any decision that a user
 * might not expect.
 *
 * A column is numeric if every value is a number (numeral.h) and none suggests that the values are codes:
 *
 *     007                      a leading zero
 *     3.14159265358979323846   digits that a double would lose
 *     "5"                      only in a file that has no needless quotes
 *     ""                       the same, and only if the file writes NULL in another way
 *     1E5, 12 000, 20 digits   unless other values have a point or an ordinary exponent
 *     +4930123456              unless other values are negative or have a point
 *     +49                      the same, but only in a column with a name such as "phone"
 *     1.10 beside 1.1 or 1.9   unless other values, such as 1.05, cannot be versions
 *     1.5                      only in a column with a name such as "version" */
#ifndef QUORATE_CLI_IMPORT_RECORDS_COLUMN_TYPE_H
#define QUORATE_CLI_IMPORT_RECORDS_COLUMN_TYPE_H

#include "base/reporter.h"
#include "cli/import/records/insert.h"
#include "cli/import/records/quoting.h"

enum column_kind {
    /* The column's type is to be inferred. After column_type_decide(), this means that the column has no
     * values. */
    COLUMN_UNKNOWN,
    COLUMN_INTEGER,
    COLUMN_REAL,
    COLUMN_ANY, /* A column of mixed type: numbers are stored as numbers, and other values as text. */
    COLUMN_TEXT,
    COLUMN_BLOB,
};

/* One value of a CSV column. NULL values are not represented. */
struct column_cell {
    const char *p;
    uint32_t len;   /* The length has only 32 bits, so that the struct fits into two registers. */
    bool is_text;   /* the file marks the field as text, as in ="007" */
    bool is_quoted; /* the field has quotes for no other reason than that it is text */
    /* True if the cell is blank or matches --null. In a numeric column it then becomes NULL. */
    bool is_blank;
};

/* Returns X without leading and trailing blanks. */
static inline struct column_cell column_cell_trim(struct column_cell x)
{
    while (x.len > 0 && x.p[0] == ' ') {
        x.p++;
        x.len--;
    }
    while (x.len > 0 && x.p[x.len - 1] == ' ') {
        x.len--;
    }
    return x;
}

/* A value that a message shows. */
struct column_example {
    uint64_t line;
    char text[QUOTING_EXCERPT_MAX];
};

/* What the values of a CSV column have in common. */
struct column_facts {
    enum column_kind kind;
    int decimal;           /* as for numeral_read() */
    bool is_given;         /* the user has chosen the kind */
    bool has_numerals;     /* some value is written like a number */
    bool has_large;        /* some number is beyond the integers that a double holds */
    bool has_bare_numbers; /* the file quotes texts that look like numbers, so the others are numbers */
    bool is_boolean;       /* each value is a word for true or false */
    bool has_spellings;    /* two of its values may be the same number, as 1.4 and 1.40 are */
    bool has_likely_comma; /* the file suggests that its decimal separator is a comma */
    /* A number such as 1.250, if the point of each number may mark thousands; otherwise NULL. */
    const struct column_example *thousands;
    /* Explains a type that the user may not expect, as in: line 2 has "007", ...; or "". */
    char *note;
};

struct column_type;

/* Creates the state for inferring one column's type. GIVEN is the type that the user chose, or
 * COLUMN_UNKNOWN. DECIMAL is the decimal separator, as for numeral_read(). */
struct column_type *column_type_new(enum column_kind given, int decimal, bool has_exact_quotes);
void column_type_free(struct column_type *c);

/* True if X is valid for the type that the user chose. */
bool column_type_allows(const struct column_type *c, struct column_cell x);
void column_type_learn(struct column_type *c, struct column_cell x, uint64_t line);
/* Decides the column's type. Call it after the last column_type_learn(), and before the functions below.
 * NAME, the column's name, must outlive C. HAS_NULLS is true if the file has an empty field without quotes.
 */
void column_type_decide(struct column_type *c, const char *name, bool has_nulls);

/* Returns the column's type for CREATE TABLE, which may be "". */
const char *column_type_declared(const struct column_type *c);
struct insert_value column_type_value(const struct column_type *c, struct column_cell x);
/* True if most values are numbers, amounts or dates, and so look different from a column name. */
bool column_type_has_figures(const struct column_type *c);
/* True if the column's last number is in LINE, and is the sum of the others. */
bool column_type_has_total(const struct column_type *c, uint64_t line);
/* Sets E to the question about facts->thousands in the column NAME. Returns Q_INVALID. */
int column_facts_ask_decimal(const struct column_facts *facts, const char *name, struct error *e);
/* Returns the decimal separator that the values prove, ',' or '.', or 0 if they prove neither. */
int column_type_decimal(const struct column_type *c);
const struct column_facts *column_type_facts(const struct column_type *c);
/* Completes the column's facts with their note. It may suggest importing again with an option such as --type;
 * the text AGAIN, such as " --replace", follows that option. LIKELY_DECIMAL, ',' or '.', is the decimal
 * separator to assume for a value such as 1,234. IS_EXPORT is true if the file has the form of `quorate sql
 * --csv`. */
void column_type_explain(struct column_type *c, const char *again, int likely_decimal, bool is_export);
/* Reports the note of FACTS, if any, for the column NAME. *TOLD counts the notes of a file, to limit them. */
void column_facts_tell(const struct column_facts *facts, const char *name, bool is_text, unsigned *told,
                       struct reporter *reporter);

/* True if X is a number, a date, a time, an address or a UUID, which a column name rarely is. */
bool column_cell_is_figure(struct column_cell x);
/* True if X is a number with a currency, unit or accounting sign, such as $5, 5 %, 5 kg, (5) or 5-. */
bool column_cell_is_amount(struct column_cell x);
/* True if X is a common word for a missing value, such as NA. */
bool column_cell_means_null(struct column_cell x);
/* Returns 1 or 0 if X is a word for true or false, and otherwise -1. */
int column_cell_truth(struct column_cell x);
/* True if the text X would be read as something else without quotes. IS_TYPED is true in a column whose
 * type is not text. */
bool column_cell_needs_quotes(struct column_cell x, bool is_typed);

#endif
