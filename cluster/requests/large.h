/* large: a write that is too large for one entry of the log, on its way in parts (storage/command/parts.h):
 * each part is a request of its own, a few at a time, and the last one runs the whole.
 *
 *     parts 1 to N -> run -> done
 *          `-----------`--> done, and the parts are thrown away
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REQUESTS_LARGE_H
#define QUORATE_CLUSTER_REQUESTS_LARGE_H

#include "cluster/requests/request.h"

enum {
    LARGE_WINDOW = 4, /* parts on their way */
};

/* Sends WHOLE's command; its other fields hold for each request that this takes, so that it goes on as long
 * as it makes progress. PART_BYTES: of a part at most. DONE comes once, not inside this function, with what
 * is to be told of WHOLE. It is in LARGES until it has ended. Q_NOMEM: nothing was sent, and no DONE follows.
 */
int large_send(struct list *larges, const struct request_sender *by, struct replica_request *whole,
               size_t part_bytes,
               void (*done)(struct replica_request *whole, const struct replica_answer *answer),
               struct error *e);

/* Those of a list that are not done get no DONE. */
void large_forget(struct list *larges);

#endif
