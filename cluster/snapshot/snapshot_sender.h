/* snapshot_sender: gives snapshots of this node's database to members that ask for them. It does not know how
 * snapshots are taken (snapshots.h), nor what becomes of what it gives.
 *
 * A question for a manifest that no kept snapshot answers starts a take, and hears Q_BUSY until it is there.
 * A chunk is read, verified by its name, and sent whole or, if the question brought the sums of another
 * version of it, as a delta where that is shorter. What turns out to be damaged, or cannot be read, is not
 * given but dropped: the next question for a manifest has a new snapshot taken.
 *
 * Answers leave one after the other, as bulk, and not faster than the rate allows. A bounded number of
 * questions waits; one that waits already and comes again is answered once.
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
    SNAPSHOT_SENDER_WAITING = 64,   /* questions that wait */
    SNAPSHOT_SENDER_OF_ONE = 16,    /* ... of one member */
    SNAPSHOT_SENDER_OPEN_MS = 3000, /* after the last question a shipment counts as under way for so long */
    SNAPSHOT_SENDER_COUNTERS = 4,
};

struct snapshot_waiting {
    uint64_t from;
    struct snapshot_question question;
};

struct snapshot_sender {
    OBJECT_MAGIC;
    /* To be read. */
    bool busy;                                 /* wait for its end when the node stops */
    struct replica_snapshot_transfer progress; /* its role is "" when no node has asked for a moment */
    struct metric counters[SNAPSHOT_SENDER_COUNTERS];
    /* Private. */
    struct context *context;
    struct snapshot_waiting queue[SNAPSHOT_SENDER_WAITING];
    unsigned first, count;
    struct pace pace;

    /* What is on the thread. */
    struct env_work work;
    struct snapshot_waiting now;
    struct snapshot_answer answer;
    bool damaged;             /* what was to be read is not what was kept */
    struct manifest manifest; /* the last one that was asked for */
    struct buf manifest_bytes, encoded, delta;
    uint8_t plain[CHUNK_BYTES];

    struct buf body;
    uint64_t asked_ms, rate_since_ms, rate_bytes;
};

int snapshot_sender_new(struct context *context, struct snapshot_sender **ret_sender, struct error *e);
/* Idle, or the world has crashed. NULL is fine. */
void snapshot_sender_free(struct snapshot_sender *s);

/* A question of member FROM. Q_CORRUPT: it is not understood. */
int snapshot_sender_received(struct snapshot_sender *s, uint64_t from, const uint8_t *body, size_t n,
                             struct error *e);
/* Call about every 50 ms. */
void snapshot_sender_tick(struct snapshot_sender *s);

#endif
