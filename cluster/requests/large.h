/* large: sends a write that is too large for one log entry in parts (storage/command/parts.h). Each part is a
 * request of its own, and a few are in progress at a time. A last request runs the whole command.
 *
 *     parts 1 to N -> run -> done
 *          `-----------`--> done with an error, and the parts are dropped
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_LARGE_H
#define QUORATE_CLUSTER_REQUESTS_LARGE_H

#include "cluster/requests/request.h"

enum {
    LARGE_WINDOW = 4, /* parts in progress at a time */
};

/* Sends WHOLE's command in parts of at most PART_BYTES. WHOLE's other fields, such as the timeout, apply to
 * each part, so the write continues as long as it makes progress. DONE is called once with the answer for
 * WHOLE, never inside this function; with NULL if the last step was deposed (leader_term.h). The write is in
 * LARGES until it has ended. Errors: Q_NOMEM; nothing was sent, and DONE is not called. */
[[nodiscard]] int large_send(struct list *larges, const struct request_sender *by,
                             struct replica_request *whole, size_t part_bytes,
                             void (*done)(struct replica_request *whole, const struct replica_answer *answer),
                             struct error *e);

/* Frees all writes in LARGES without calling their DONE. */
void large_forget(struct list *larges);
/* True if a value or statement exceeds the database's limit. Without this check, every node would store the
 * command in its log and only then refuse it. */
bool large_exceeds_length_limit(const struct command *command);

#endif
