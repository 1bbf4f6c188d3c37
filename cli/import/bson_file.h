/* bson_file: a collection as mongodump writes it, also with --gzip, as the JSON that mongoexport would write.
 * libbson reads the documents. */
#ifndef QUORATE_CLI_IMPORT_BSON_FILE_H
#define QUORATE_CLI_IMPORT_BSON_FILE_H

#include <stdbool.h>
#include <stdio.h>

#include "base/error.h"

/* FROM is a regular file, and is read from its beginning. */

/* Whether FROM begins with a whole document, or is an archive of mongodump. */
bool bson_file_is(FILE *from);
/* Whether a stream that was taken for text begins as a document does. Leaves its bytes to be read. */
bool bson_file_may_be(FILE *stream);
/* Writes an array to TO, with document N in line N. KEEPS_WRAPPERS: dates and the like stay Extended JSON;
 * else they are plain values (mongo.h), but for fields that become BLOBs. Errors: Q_INVALID names the
 * document and its fault, or the file is an archive; Q_TOO_BIG, Q_IO, Q_NO_SPACE. */
int bson_file_to_json(FILE *from, bool keeps_wrappers, FILE *to, struct error *e);

#endif
