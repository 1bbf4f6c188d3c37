/* mongo: unwraps the typed values of MongoDB's Extended JSON, in its relaxed, canonical and older forms:
 *
 *     $oid, $uuid, $symbol                     text
 *     $date                                    text as 2024-03-05T10:00:00.000Z: in UTC, with a fixed width
 *     $numberInt, $numberLong, $numberDouble   a number; NaN is null
 *     $numberDecimal                           a number, or text if a double would lose digits
 *     $binary                                  base64 text; a UUID (subtype 4) in its usual form
 *     $undefined                               null
 *
 * Release 0.2 omitted .000 and kept time zones unconverted. Existing clusters hold dates in that "former"
 * form, and their import history holds digests computed from such dates.
 *
 * Other types, such as $timestamp and $regularExpression, stay objects. The input must be valid JSON without
 * white space, as js_copy() writes it. Failures are recorded in the output buffer. */
#ifndef QUORATE_CLI_IMPORT_RECORDS_MONGO_H
#define QUORATE_CLI_IMPORT_RECORDS_MONGO_H

#include "base/buf.h"

enum mongo_dates { MONGO_DATES, MONGO_FORMER_DATES };

struct mongo_found {
    bool any;        /* true if a MongoDB wrapper such as $oid was replaced by its plain value */
    bool has_former; /* true if the JSON has a date that release 0.2 formatted differently */
    /* A hash of the MongoDB types, such as $oid, that were converted to text; 0 if none was. */
    uint32_t form;
};

/* Appends the N bytes of JSON to TO, with each wrapped value replaced by its plain value. */
struct mongo_found mongo_put_plain(struct buf *to, const char *json, size_t n, enum mongo_dates dates);
/* If all of JSON is a $binary other than a UUID, appends its bytes as x'00ff' and returns true. */
bool mongo_put_blob(struct buf *to, const char *json, size_t n);

#endif
