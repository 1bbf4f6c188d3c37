/* sql_api: /db/execute, /db/query and /db/request, as rqlite's clients know them.
 *
 * Answers are 200, also when statements fail, with {"results":[...],"error":...,"time":...,
 * "sequence_number":...,"raft_index":...}, where all but results are left out when they have nothing to say.
 * An unknown `level` is weak.
 *
 * A queued write (`queue`, with or without `wait`) is answered when it is done, as any other: group commit
 * makes the batches that rqlite's queue is for, and an answer that comes before the write is durable would be
 * a promise that a crash breaks. What remains of the queue is its form: no results, a sequence_number, 408
 * when `timeout` runs out. */
#ifndef QUORATE_HTTP_SQL_SQL_API_H
#define QUORATE_HTTP_SQL_SQL_API_H

#include "http/api/api.h"

/* One SQL string of N bytes, all of it or nothing, whose answer is text/plain as /db/load's is. Answers R. */
void sql_api_script(struct api *api, struct http_request *r, const void *sql, size_t n);

#endif
