/* sql_api: /db/execute, /db/query and /db/request, compatible with rqlite's clients.
 *
 * Answers are 200, also when statements fail, with {"results":[...],"error":...,"time":...,
 * "sequence_number":...,"raft_index":...}, where all fields except results are omitted when they are empty.
 *
 * A queued write (`queue`, with or without `wait`) is answered after it is applied, like any other write.
 * Group commit already makes the batches that rqlite's queue is for, and a crash could lose a write that was
 * acknowledged before it was durable. A success has the form of rqlite's queue: no results, and a
 * sequence_number. A failure has the results and `error`, and an expired `timeout` gets 408. */
#ifndef QUORATE_HTTP_SQL_SQL_API_H
#define QUORATE_HTTP_SQL_SQL_API_H

#include "http/api/api.h"

/* Runs the N bytes of SQL as one transaction, and answers R with the type text/plain, as /db/load does. */
void sql_api_script(struct api *api, struct http_request *r, const void *sql, size_t n);

#endif
