/* split: sends a long SQL request whose statements succeed or fail independently as several requests, one at
 * a time, so that other clients get their turn in between. VACUUM changes no content, so it does not go
 * through the log. It runs between two parts:
 *
 *     INSERT ..., DELETE ...  ->  VACUUM  ->  INSERT ...
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_SPLIT_H
#define QUORATE_CLUSTER_REQUESTS_SPLIT_H

#include "cluster/requests/request.h"

enum { SPLIT_BYTES = 512 * 1024 }; /* the limit of a part, unless it is one longer statement */

/* True if COMMAND may be split: it has several statements, is not a transaction, has no idempotency key, and
 * has no statement that changes how later ones run, or that reads the counters of earlier ones. Any thread.
 */
bool split_is_allowed(const struct command *command);
/* True if COMMAND, which may be split, would have at least two parts of PART_BYTES. */
bool split_has_parts(const struct command *command, size_t part_bytes);
/* Like large_send() (large.h). If statements were done before an error, the error is Q_UNKNOWN, and its text
 * gives their number. */
[[nodiscard]] int split_send(struct list *splits, const struct request_sender *by,
                             struct replica_request *whole, size_t part_bytes,
                             void (*done)(struct replica_request *whole, const struct replica_answer *answer),
                             struct error *e);
/* Ends the requests that have waited too long for a vacuum. Call about every 50 ms. */
void split_tick(struct list *splits);
/* Frees all requests in SPLITS without calling their DONE. */
void split_forget(struct list *splits);

#endif
