/* confirmations: holds back the results of an entry until a majority has the same content after it, while
 * members may run different versions of SQLite (cluster/context/sqlite_versions.h).
 *
 * A majority with other content would have this node rebuilt, and a write that it had acknowledged would be
 * gone. So the node that has a write's client asks the members for their digests at the entry's index, with
 * the frames of divergence.h, which every release answers:
 *
 *     a majority of the voters has this node's digest     the batcher gets the results
 *     all voters that answer have spoken, and do not      the outcome is unknown
 *
 * Entries are confirmed in order. While all members are known to have this SQLite, the applier gives its
 * results to the batcher itself.
 *
 * A member that is asked by its leader applies the entry without delay, and compares before it serves a read
 * of it. One that was away then would see a difference only in the header of the next entry, so the leader
 * also states its newest digest several times a second.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_CONFIRMATIONS_H
#define QUORATE_CLUSTER_REPLICA_CONFIRMATIONS_H

#include "cluster/integrity/divergence.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct confirmations {
    struct context *context;

    /* Private. */
    struct list held; /* entries, by index */
    struct env_timer *timer;
    uint64_t asked_us; /* when the members were first asked about the first entry; 0: not yet */
    struct member_digest statements[PEERS_MAX]; /* about the first entry */
    unsigned count;
    uint64_t reminded_ms, remind_until_ms; /* of the leader's newest digest */
    uint64_t leader_index;                 /* where the leader has LEADER_DIGEST; 0: compared already */
    uint8_t leader_digest[DIGEST_BYTES];
};

int confirmations_open(struct confirmations *c, struct error *e);
void confirmations_close(struct confirmations *c); /* also one that was not opened */
/* Whether the applier has to give its results to confirmations_applied(). */
bool confirmations_needed(const struct confirmations *c);
/* Call about every 50 ms. */
void confirmations_tick(struct confirmations *c);

/* Callbacks of the applier and of divergence: see there. */
void confirmations_applied(void *ctx, uint64_t index, uint64_t term, struct cursor results);
void confirmations_heard(void *ctx, bool asks, uint64_t index, const struct member_digest *said);

#endif
