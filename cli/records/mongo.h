/* mongo: the values that MongoDB's Extended JSON wraps in objects, in its relaxed, canonical and older forms.
 *
 *     $oid, $uuid, $symbol                     text
 *     $date                                    text as 2024-03-05T10:00:00Z, with milliseconds if it has any
 *     $numberInt, $numberLong, $numberDouble   a number; NaN is null
 *     $numberDecimal                           a number, or text if a double would lose digits
 *     $binary                                  base64 text; a UUID (subtype 4) in its usual form
 *     $undefined                               null
 *
 * Others, such as $timestamp and $regularExpression, stay objects. JSON is valid and has no white space, as
 * js_copy() writes it. Failures are the buffer's sticky ones. */
#ifndef QUORATE_CLI_RECORDS_MONGO_H
#define QUORATE_CLI_RECORDS_MONGO_H

#include "base/buf.h"

/* Appends the N bytes of JSON with plain values for all wrapped ones. False: it has none. */
bool mongo_put_plain(struct buf *to, const char *json, size_t n);
/* If all of JSON is a $binary other than a UUID, appends its bytes as x'00ff' and returns true. */
bool mongo_put_blob(struct buf *to, const char *json, size_t n);

#endif
