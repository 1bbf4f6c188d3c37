/* json_tables: finds the rows in a file that is a single JSON object, some of whose fields hold tables:
 *
 *     {"users": {"1": {...}, "2": {...}}, "posts": {...}}      a database of TinyDB
 *     {"count": 2, "data": [{...}, {...}]}                     an answer of a web service
 *
 * A TinyDB table is chosen if it is the only one with documents, or has the name of the destination table. In
 * other files, the user must name the field with the rows (--rows), because the whole object may be meant as
 * one row. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_JSON_TABLES_H
#define QUORATE_CLI_IMPORT_RECORDS_JSON_TABLES_H

#include "cli/import/records/records.h"

/* Chooses the table to import from a file that is one JSON object, and tells the user the choice. The reader
 * R must be seekable, and positioned before that object. If a table is chosen, leaves R after the table's
 * opening bracket, and sets RET_CLOSER to the matching ] or }. Otherwise R stays in place and RET_CLOSER is
 * 0. Errors: Q_INVALID if the user must choose, --rows names no table, or the file is damaged; Q_TOO_BIG if
 * the object is too long for one row; Q_IO. */
[[nodiscard]] int json_tables_choose(struct records *r, const struct records_json_options *options,
                                     int *ret_closer, struct error *e);

#endif
