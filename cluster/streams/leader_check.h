/* leader_check: finds out whether this node still led the cluster at some moment, while others go on. One
 * round to a majority serves all that have asked before it began.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_STREAMS_LEADER_CHECK_H
#define QUORATE_CLUSTER_STREAMS_LEADER_CHECK_H

#include "cluster/context/context.h"
#include "cluster/requests/request.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct leader_check {
    struct context *context;
    void (*answered)(struct leader_check *); /* a round has succeeded */

    /* Private. */
    uint64_t begun, confirmed, wanted; /* numbers of rounds */
    bool is_pending;
    struct buf command;
    struct replica_request request;
};

struct leader_moment {
    uint64_t round; /* the first that begins later */
    uint64_t last;  /* of the log */
};

void leader_check_close(struct leader_check *l);

struct leader_moment leader_check_now(const struct leader_check *l);
/* Only for a caller that has seen no other term since MOMENT. An entry that is added later and applied
 * confirms it, too. */
bool leader_check_confirms(const struct leader_check *l, const struct leader_moment *moment);
/* Whether such an entry is on its way. */
bool leader_check_has_entry(const struct leader_check *l, const struct leader_moment *moment);
/* Makes sure that a round for MOMENT comes. If that fails, ask again. */
void leader_check_ask(struct leader_check *l, const struct leader_moment *moment);
static inline bool leader_check_idle(const struct leader_check *l)
{
    return !l->is_pending;
}

#endif
