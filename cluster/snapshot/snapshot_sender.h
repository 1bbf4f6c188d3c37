/* snapshot_sender: sends snapshots of this node's database to the members that ask for them.
 * cluster/disk/snapshots.h takes the snapshots.
 *
 * If no kept snapshot satisfies a question for a manifest, the sender requests a new snapshot, and answers
 * Q_BUSY until it exists. A chunk is read and checked. It is sent as a delta if the
 * question has the block sums of a base and the delta is shorter, and otherwise whole. A snapshot that is
 * damaged or unreadable is dropped, so that the next question for a manifest causes a new snapshot.
 *
 * Answers are sent one at a time, as bulk traffic, within the rate limit. The queue of questions is bounded.
 * A question that is repeated while it is queued is answered once.
 *
 * Threads: loop only; files are read on the reader thread. */
#ifndef QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_SENDER_H
#define QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_SENDER_H

#include "base/object.h"
#include "base/pace.h"
#include "cluster/context/context.h"
#include "cluster/disk/snapshots.h"
#include "cluster/snapshot/snapshot_messages.h"
#include "cluster/snapshot/takes.h"

enum {
    SNAPSHOT_SENDER_WAITING = 64,   /* limit of queued questions */
    SNAPSHOT_SENDER_OF_ONE = 16,    /* the same, per member */
    SNAPSHOT_SENDER_OPEN_MS = 3000, /* a transfer counts as active for this long after its last question */
    SNAPSHOT_SENDER_COUNTERS = 4,
};

struct snapshot_waiting {
    uint64_t from;
    struct snapshot_question question;
};

struct snapshot_sender {
    OBJECT_MAGIC;
    /* Read-only for other modules. */
    bool busy;                                 /* True during a read. A stopping node must wait for it. */
    struct replica_snapshot_transfer progress; /* its role is "" if no transfer is active */
    struct metric counters[SNAPSHOT_SENDER_COUNTERS];
    /* Private. */
    struct context *context;
    struct snapshot_waiting queue[SNAPSHOT_SENDER_WAITING];
    unsigned first, count;
    struct pace pace;

    /* These belong to the reader thread while BUSY. */
    struct env_work work;
    struct snapshot_waiting current;
    struct snapshot_answer answer;
    struct manifest manifest; /* the manifest that was read last */
    struct buf manifest_bytes, encoded, delta;
    uint8_t plain[CHUNK_BYTES];

    struct buf body;
    uint64_t asked_ms, rate_since_ms, rate_bytes;
};

[[nodiscard]] int snapshot_sender_new(struct context *context, struct snapshot_sender **ret_sender,
                                      struct error *e);
/* The sender must not be busy, unless the simulated node has crashed. Accepts NULL. */
void snapshot_sender_free(struct snapshot_sender *s);

/* Handles a question of member FROM. Returns Q_CORRUPT if it is malformed. */
[[nodiscard]] int snapshot_sender_received(struct snapshot_sender *s, uint64_t from, const uint8_t *body,
                                           size_t n, struct error *e);
/* Call about every 50 ms. */
void snapshot_sender_tick(struct snapshot_sender *s);

#endif
