/* json_tables: finds the rows in a file that is one JSON object, with a table in each of some fields:
 *
 *     {"users": {"1": {...}, "2": {...}}, "posts": {...}}      a database of TinyDB
 *     {"count": 2, "data": [{...}, {...}]}                     an answer of a web service
 *
 * A table of TinyDB is chosen if it is the only one with documents, or has the name of the table to fill.
 * Other rows are read only if the user names their field: the object may be meant as one row. */
#ifndef QUORATE_CLI_RECORDS_JSON_TABLES_H
#define QUORATE_CLI_RECORDS_JSON_TABLES_H

#include "cli/records/records.h"

/* Reads all of the file of R, which is before the object and can be read again, and says what it chooses.
 * Leaves R behind the bracket that opens the rows, and sets RET_CLOSER to the one that ends them; else where
 * it was, and 0. Errors: Q_INVALID the user must choose, or names no table, or the file is damaged; Q_IO. */
int json_tables_choose(struct records *r, const struct records_json_options *options, int *ret_closer,
                       struct error *e);

#endif
