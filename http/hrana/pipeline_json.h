/* pipeline_json: writes the answer to a Hrana request: the outcomes of its steps as the results of its
 * requests, or as the lines of a cursor.
 *
 * Values are exact. An infinite float is 1e999. Text that is not UTF-8 has U+FFFD in "value", and its bytes
 * in "base64". Any thread. */
#ifndef QUORATE_HTTP_HRANA_PIPELINE_JSON_H
#define QUORATE_HTTP_HRANA_PIPELINE_JSON_H

#include "http/api/overflow.h"
#include "http/hrana/pipeline.h"

/* The baton of P has the stream for the next request; WAS_AUTOCOMMIT is its state before the first step.
 * OVERFLOW has the rows that OUTCOMES lack, and takes the beginning of OUT. Errors: Q_CORRUPT: the outcomes
 * do not fit P; those of OUT. */
int pipeline_json_write(struct buf *out, const struct pipeline *p, bool was_autocommit,
                        struct cursor outcomes, struct overflow *overflow, struct error *e);

#endif
