/* moment: parses and compares values that say when a row was written. These forms are accepted:
 *
 *     2024-03-05[T10:00[:00[.123456789]]][ ][Z | +01 | +0100 | +01:00]    T may be a blank; default: UTC
 *     1709632800, 7, "1709632800.5"                                       numbers in any unit, or counters */
#ifndef QUORATE_CLI_IMPORT_RECORDS_MOMENT_H
#define QUORATE_CLI_IMPORT_RECORDS_MOMENT_H

#include <jansson.h>
#include <stdint.h>

enum moment_kind { MOMENT_NONE, MOMENT_NUMBER, MOMENT_TIME };

struct moment {
    enum moment_kind kind;
    int64_t whole;   /* the integer part of a number, or the Unix seconds of a time */
    double fraction; /* the fractional part of the number, or the fraction of a second */
};

/* Parses VALUE. NULL, null and "" give MOMENT_NONE. Returns false if VALUE has no accepted form. */
bool moment_read(const json_t *value, struct moment *ret_moment);
/* Sets RET_ORDER like strcmp(): negative if A is older than B. MOMENT_NONE is older than all others. Returns
 * false if one is a number and the other a time. */
bool moment_compare(const struct moment *a, const struct moment *b, int *ret_order);

#endif
