/* stream_faults: decides which requests of a stream the faults of client_faults.h hit. A write is a statement
 * that writes outside a transaction, or a COMMIT. Each function returns false if FAULTS is NULL. Threads:
 * loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_STREAM_FAULTS_H
#define QUORATE_CLUSTER_STREAMS_STREAM_FAULTS_H

#include "cluster/attempts/stream_request_body.h"
#include "cluster/context/client_faults.h"

/* The steps of BODY must have passed steps_check(). */
bool stream_faults_lose_request(struct client_faults *faults, const struct stream_request_body *body);
bool stream_faults_lose_response(struct client_faults *faults, const struct stream_request_body *body,
                                 const struct stream_answer *answer);

#endif
