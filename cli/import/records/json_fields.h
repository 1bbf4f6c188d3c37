/* json_fields: converts the fields of one JSON object into the values of a row.
 *
 * true and false become 1 and 0. An array or object becomes its text without white space. A number that fits
 * neither an integer nor a double becomes text. Python's NaN becomes null, and its Infinity a number.
 * MongoDB's values are unwrapped (mongo.h). A note reports the first case of each kind. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_JSON_FIELDS_H
#define QUORATE_CLI_IMPORT_RECORDS_JSON_FIELDS_H

#include "cli/import/records/records.h"

struct json_fields;

/* Creates a converter, with a copy of OPTIONS. */
struct json_fields *json_fields_new(const struct records_json_options *options);
void json_fields_free(struct json_fields *f);

/* Parses the N bytes of UTF-8 at TEXT, which begin in line LINE. ID, if not NULL, is the object's document id
 * in a TinyDB database, as a JSON string; it becomes the first field, doc_id. RET_RECORD borrows from F and
 * TEXT, and its field BYTES is 0. Errors: Q_INVALID if TEXT is no JSON object or repeats a field; Q_TOO_BIG;
 * Q_NOMEM. */
[[nodiscard]] int json_fields_read(struct json_fields *f, const char *text, size_t n, const struct buf *id,
                                   uint64_t line, struct record *ret_record, struct error *e);

#endif
