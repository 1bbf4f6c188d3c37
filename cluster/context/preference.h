/* preference: moves leadership to the *preferred* node, which the option preferred-leader names.
 *
 * Each node announces its option (fitness.h has the frame), and a node that names itself also announces
 * whether it is ready to lead. A leader transfers leadership only to the node that it names, and only if that
 * node names itself. That node then never transfers for this reason, so leadership does not move in a circle,
 * whatever the options say. Elections ignore the preference.
 *
 * The transfer is optional, so it yields to fitness, to long writes and to open transactions. The leader also
 * waits PREFERENCE_WAIT_MS after its election, and after the preferred node has connected. That delay grows
 * with each failed attempt, and each time the preferred node takes over again without having *resigned*,
 * which is to give up leadership on request or for a stop. Every node counts these takeovers in memory,
 * because any of them may be the next leader.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_CONTEXT_PREFERENCE_H
#define QUORATE_CLUSTER_CONTEXT_PREFERENCE_H

#include "cluster/context/context.h"

enum {
    PREFERENCE_WAIT_MS = 3000,
    PREFERENCE_RESIGNED_MS = 600000, /* how long a node that has resigned declines leadership */
    PREFERENCE_PROVEN_MS = 600000,   /* if a node leads this long, its earlier takeovers are forgotten */
};

/* The owner provides the memory, which starts zeroed, and sets the first two fields. */
struct preference {
    struct context *context;
    /* On the leader: as preference_obstacle(), for what this module cannot see. CTX is the context. */
    const char *(*obstacle)(void *ctx, uint64_t id);

    /* Private. About the preferred node: */
    uint64_t term, leader; /* the last known leader, and its term */
    uint64_t since_ms;     /* when the delay began */
    unsigned takeovers;    /* since it last resigned */
    unsigned failures;     /* attempts in this term */
    /* About this node: */
    uint64_t resigned_term, resigned_until_ms;
    bool is_busy;
};

/* Call about every 50 ms. IS_READY: this node has caught up, and its content is not in doubt. */
void preference_tick(struct preference *p, bool is_ready);
/* Call when a connection to member ID has come up, and after each FRAME_FITNESS from it. */
void preference_up(struct preference *p, uint64_t id);
void preference_received(struct preference *p, uint64_t id);

/* Call before this leader transfers leadership on request. It then declines leadership until it leads again,
 * restarts or becomes busy, and at most for PREFERENCE_RESIGNED_MS. */
void preference_resign(struct preference *p);
/* This node declines leadership during work for which it may have resigned, such as a vacuum. */
void preference_set_busy(struct preference *p, bool is_busy);

/* On a leader that prefers another node: why that node does not lead, as a static text such as "it is not
 * connected". NULL on other nodes, and if nothing delays the transfer. */
const char *preference_obstacle(const struct preference *p);

#endif
