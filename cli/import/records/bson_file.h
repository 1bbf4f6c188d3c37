/* bson_file: converts a collection from mongodump (also with --gzip) to the JSON that mongoexport would
 * write. libbson parses the documents. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_BSON_FILE_H
#define QUORATE_CLI_IMPORT_RECORDS_BSON_FILE_H

#include <stdio.h>

#include "base/error.h"

/* In this module, the argument FROM must be a regular file, and is read from its beginning. */

/* True if the file FROM begins with a complete BSON document, or was written by mongodump --archive. */
bool bson_file_is(FILE *from);
/* Converts the BSON in FROM to a JSON array in TO, with document N on line N. With KEEPS_WRAPPERS, typed
 * values stay Extended JSON, such as {"$date":...}. Otherwise they become plain values (mongo.h), except
 * fields that become BLOBs. Errors: Q_INVALID for a malformed document or the output of mongodump --archive;
 * Q_TOO_BIG, Q_IO, Q_NO_SPACE. */
[[nodiscard]] int bson_file_to_json(FILE *from, bool keeps_wrappers, FILE *to, struct error *e);

#endif
