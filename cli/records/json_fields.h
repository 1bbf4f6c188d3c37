/* json_fields: the fields of one JSON object as the values of a row.
 *
 * true and false are 1 and 0; an array or object is its text without white space. A number that neither an
 * integer nor a double holds is text. Python's NaN is null, and its Infinity a number. MongoDB's values are
 * unwrapped (mongo.h). A note tells of the first value of each such sort. */
#ifndef QUORATE_CLI_RECORDS_JSON_FIELDS_H
#define QUORATE_CLI_RECORDS_JSON_FIELDS_H

#include "cli/records/records.h"

struct json_fields;

/* OPTIONS are copied. */
struct json_fields *json_fields_new(const struct records_json_options *options);
void json_fields_free(struct json_fields *f);

/* Reads the N bytes of UTF-8 at TEXT, which begin in line LINE. ID: the JSON string that is the object's name
 * in its table, and becomes the first field, doc_id; NULL: it has none. RET_RECORD, whose bytes are 0,
 * borrows from F and TEXT. Errors: Q_INVALID it is no JSON object, or has a field twice; Q_TOO_BIG; Q_NOMEM.
 */
int json_fields_read(struct json_fields *f, const char *text, size_t n, const struct buf *id, uint64_t line,
                     struct record *ret_record, struct error *e);

#endif
