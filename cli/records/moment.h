/* moment: a value that says when a row was written, as it is compared with that of another row.
 *
 *     2024-03-05[T10:00[:00[.123456789]]][ ][Z | +01 | +0100 | +01:00]    a blank may stand for T; no zone:
 * UTC 1709632800, 7, "1709632800.5"                                       numbers in any unit, such as
 * versions
 */
#ifndef QUORATE_CLI_RECORDS_MOMENT_H
#define QUORATE_CLI_RECORDS_MOMENT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

enum moment_kind { MOMENT_NONE, MOMENT_NUMBER, MOMENT_TIME };

struct moment {
    enum moment_kind kind;
    int64_t whole;   /* of a time: Unix seconds */
    double fraction; /* is added to it */
};

/* NULL, null and "" are MOMENT_NONE. False: VALUE has none of the forms. */
bool moment_read(const json_t *value, struct moment *ret_moment);
/* RET_ORDER is below 0 if A is the older one, and 0 if neither is. MOMENT_NONE is older than all others.
 * False: one is a number and the other a time. */
bool moment_compare(const struct moment *a, const struct moment *b, int *ret_order);

#endif
