/* moment: parses and compares values that say when a row was written. They are times as in base/time_text.h,
 * or numbers in any unit, also counters and as text: 1709632800, 7, "1709632800.5". */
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
