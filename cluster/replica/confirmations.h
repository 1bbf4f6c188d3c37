/* confirmations: holds back the results of an entry until a majority has the same content after it, while
 * members may run different versions of SQLite (cluster/context/sqlite_versions.h).
 *
 * Otherwise an acknowledged write could be lost:
 * 1. This node's SQLite applies a write successfully, and the node acknowledges it.
 * 2. The same write fails on a majority, which runs another SQLite.
 * 3. This node differs from the majority and is rebuilt from it, without the write.
 *
 * So the node whose batcher waits for the entry asks the members for their digests at the entry's index. It
 * uses the frames of divergence.h:
 *
 *     a majority of the voters has this node's digest     the batcher gets the results
 *     no such majority, and all reachable voters replied  the outcome is unknown
 *
 * Entries are confirmed in order. While all members are known to have this SQLite, the applier gives its
 * results to the batcher itself.
 *
 * A member that its leader asks applies the entry without delay, and compares the digests before it serves a
 * read of the entry. A member that was absent then would see a difference only in the header of the next
 * entry, so the leader also sends its newest digest several times a second.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_CONFIRMATIONS_H
#define QUORATE_CLUSTER_REPLICA_CONFIRMATIONS_H

#include "cluster/integrity/divergence.h"

/* The owner provides the memory, which starts zeroed, and sets CONTEXT. */
struct confirmations {
    struct context *context;

    /* Private. */
    struct list held; /* entries, by index */
    struct env_timer *timer;
    uint64_t asked_us; /* when the members were first asked about the first entry; 0: not yet */
    struct member_digest replies[PEERS_MAX]; /* the replies about the first entry */
    unsigned count;
    uint64_t reminded_ms, remind_until_ms; /* the leader repeats its newest digest: last time, end */
    uint64_t leader_index;                 /* the index of LEADER_DIGEST; 0: already compared */
    uint8_t leader_digest[DIGEST_BYTES];
};

[[nodiscard]] int confirmations_open(struct confirmations *c, struct error *e);
void confirmations_close(struct confirmations *c); /* C may never have been opened */
/* True if the applier must give its results to confirmations_applied(). */
bool confirmations_needed(const struct confirmations *c);
/* Call about every 50 ms. */
void confirmations_tick(struct confirmations *c);

/* Callbacks: APPLIED of the applier, and HEARD of struct divergence. */
void confirmations_applied(void *ctx, uint64_t index, uint64_t term, struct cursor results);
void confirmations_heard(void *ctx, bool is_question, uint64_t index, const struct member_digest *reported);

#endif
