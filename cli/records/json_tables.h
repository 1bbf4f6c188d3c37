/* json_tables: finds the rows in a file that is a single JSON object, some of whose fields hold tables:
 *
 *     {"users": {"1": {...}, "2": {...}}, "posts": {...}}      a database of TinyDB
 *     {"count": 2, "data": [{...}, {...}]}                     an answer of a web service
 *
 * A TinyDB table is chosen if it is the only one with documents, or has the name of the destination table.
 * Other rows are read only if the user names their field, because the object may be meant as one row. */
#ifndef QUORATE_CLI_RECORDS_JSON_TABLES_H
#define QUORATE_CLI_RECORDS_JSON_TABLES_H

#include "cli/records/records.h"

/* Scans the seekable file of R, which is positioned before the object, and prints a note about its choice. If
 * it chooses a table, leaves R after its opening bracket and sets RET_CLOSER to the closing one. Otherwise R
 * stays in place and RET_CLOSER is 0. Errors: Q_INVALID if the user must choose, --rows names no table, or
 * the file is damaged; Q_TOO_BIG if the object is too long for one row; Q_IO. */
int json_tables_choose(struct records *r, const struct records_json_options *options, int *ret_closer,
                       struct error *e);

#endif
