/* pipeline_json: writes statement results as a response of Hrana, libSQL's HTTP protocol: one result for each
 * request in a pipeline, or the JSON lines of a cursor.
 *
 * Values are exact. An infinite float is 1e999. Text that is not UTF-8 has U+FFFD in "value", and its bytes
 * in "base64". Any thread. */
#ifndef QUORATE_HTTP_HRANA_PIPELINE_JSON_H
#define QUORATE_HTTP_HRANA_PIPELINE_JSON_H

#include "http/api/overflow.h"
#include "http/hrana/pipeline.h"

/* Writes the JSON answer to the Hrana request P into OUT. OUTCOMES has the results of its statements; rows
 * that did not fit in memory are in OVERFLOW's files, into which a large answer spills, too. p->baton must
 * have the stream's state after the request; WAS_AUTOCOMMIT is true if no transaction was open before it.
 * Errors: Q_CORRUPT if OUTCOMES does not match P; those of OUT. */
[[nodiscard]] int pipeline_json_write(struct buf *out, const struct pipeline *p, bool was_autocommit,
                                      struct cursor outcomes, struct overflow *overflow, struct error *e);

#endif
