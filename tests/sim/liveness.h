/* liveness: the judge of progress. While a healthy, connected majority runs (the core), each of its nodes
 * must complete two writes and a linearizable read again and again, each time within a limit. The faults of
 * the other nodes stay meanwhile. Its caller heals the core.
 *
 * The limit is the sum of:
 *     7 s                   a silent connection is closed and dialled again
 *     6 election timeouts   the core elects a leader, also after a split vote
 *     for each running node outside the core, which may lead once:
 *         10 s              it hands over (docs/run/repair.md); twice that if its monotonic clock is slow
 *         4 timeouts        it waits before it campaigns with its last entries (decision 38)
 *     3 request timeouts    the requests of a round wait, or were sent too early
 *     if a node of the core needs a snapshot:
 *         its time at ship-rate, and 13 s for each source that may be silent
 *
 * A node does not relay requests. So a node of the core is excused while a node outside leads, and the link
 * between the two is faulty; then another node of the core must succeed. The time begins again while a node
 * of the core restarts. */
#ifndef QUORATE_TESTS_SIM_LIVENESS_H
#define QUORATE_TESTS_SIM_LIVENESS_H

#include "cluster/requests/request.h"
#include "tests/sim/group.h"
#include "tests/sim/swarm.h"

struct liveness;

/* The client of one node. A round is a write of a key, a write in SQL, and a read of the key. */
struct probe {
    struct liveness *judge;
    struct group_node *node;
    struct replica_request request;
    struct buf command;
    enum { PROBE_PUTS, PROBE_EXECUTES, PROBE_GETS } step;
    bool waits;
    uint64_t boots;    /* of the node when it was asked */
    uint64_t version;  /* of the key, after the write of this round */
    uint64_t next_us;  /* of the next request */
    uint64_t since_us; /* the end of the last round, or of the last excuse */
    struct error failed;
};

/* Sets of nodes have one bit for each group_number(). */
struct liveness {
    struct group *group;
    const struct swarm *swarm;
    unsigned core;
    uint64_t limit_us;
    uint64_t snapshots_us; /* is added to the limit, once, if the core needs a snapshot */
    uint64_t since_us;     /* the end of the last round at any node */
    struct probe probes[GROUP_MAX];
};

/* G and SWARM are kept. */
void liveness_init(struct liveness *l, struct group *g, const struct swarm *swarm);
/* Call it after all machines are off. */
void liveness_close(struct liveness *l);

/* SLOW_CLOCKS: the nodes whose monotonic clock may be slow. */
void liveness_begin(struct liveness *l, unsigned core, unsigned slow_clocks);
/* Call it about every 100 ms. Only MEMBERS are asked. Calls group_fail() when the limit has passed. Returns
 * the time up to which each node has shown progress. */
uint64_t liveness_look(struct liveness *l, unsigned members);

/* How long one node needs to send a snapshot to each other node, at its limited rate. */
uint64_t liveness_sending_us(const struct group *g, const struct swarm *swarm);

#endif
