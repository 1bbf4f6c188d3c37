/* column_type: finds the type of a column of CSV from all its values, and says what it decided where a person
 * might have decided otherwise.
 *
 * A column has numbers if each value is one (numeral.h) and none shows that they are codes:
 *
 *     007                        a leading zero
 *     3.14159265358979323846     more than 17 digits, unless a double has just these
 *     1E5, 12 000, 20 digits     unless other values have a point or an ordinary exponent
 *     +4930123456                unless other values are negative or have a point; +49 only by the column's
 * name 1.10 beside 1.1 or 1.9     unless other values, such as 1.05, are no versions; also by the column's
 * name
 */
#ifndef QUORATE_CLI_RECORDS_COLUMN_TYPE_H
#define QUORATE_CLI_RECORDS_COLUMN_TYPE_H

#include "cli/records/insert.h"

enum column_kind {
    COLUMN_UNKNOWN, /* the values decide; afterwards: there are none */
    COLUMN_INTEGER,
    COLUMN_REAL,
    COLUMN_ANY, /* numbers are numbers, the rest is text */
    COLUMN_TEXT,
    COLUMN_BLOB,
};

/* A field that is not NULL. */
struct column_cell {
    const char *p;
    uint32_t len;  /* so the struct fits into two registers */
    bool is_text;  /* the file marks it so */
    bool is_blank; /* among numbers it is NULL */
};

/* Without the blanks around it. */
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

struct column_type;

/* GIVEN: what the user has chosen. DECIMAL: as for numeral_read(). */
struct column_type *column_type_new(enum column_kind given, int decimal);
void column_type_free(struct column_type *c);

/* Whether the type that was given allows the value. */
bool column_type_allows(const struct column_type *c, struct column_cell x);
void column_type_learn(struct column_type *c, struct column_cell x, uint64_t line);
/* After the last value, and before the functions below. NAME is kept. */
void column_type_decide(struct column_type *c, const char *name);

/* What CREATE TABLE calls it; may be "". */
const char *column_type_declared(const struct column_type *c);
struct insert_value column_type_value(const struct column_type *c, struct column_cell x);
/* Whether most values are numbers, codes or dates, unlike the name of a column. */
bool column_type_has_figures(const struct column_type *c);
/* The --decimal that the values prove, ',' or '.'; else 0. */
int column_type_decimal(const struct column_type *c);
/* Writes the line that explains the decision. False: it needs none. AGAIN follows an option that is proposed.
 * LIKELY_DECIMAL, ',' or '.', decides what is said of 1,234 and 1.234. */
bool column_type_explain(const struct column_type *c, const char *again, int likely_decimal, char *to,
                         size_t max);

/* Whether it is a number, or digits with the marks of a date or time. */
bool column_cell_is_figure(struct column_cell x);

#endif
