/* parsed_type: decides which type a response reports for a column that is declared date, datetime, timestamp
 * or boolean.
 *
 * rqlite's drivers parse the values of such a column. gorqlite and pyrqlite fail the whole row on a date that
 * they do not expect, and the JDBC driver takes the boolean 1 for false. Values are sent as they are stored,
 * so the column keeps its declared type only while the drivers can parse all of them. Threads: any. */
#ifndef QUORATE_HTTP_SQL_PARSED_TYPE_H
#define QUORATE_HTTP_SQL_PARSED_TYPE_H

#include "storage/command/command.h"

/* True if TYPE, in lower case, is one of the four. */
bool parsed_type_is(struct cursor type);
/* Returns the static name to report for a column that has had the TYPE so far, and also holds V. Returns NULL
 * if TYPE still fits. */
const char *parsed_type_for(struct cursor type, const struct value *v);

#endif
