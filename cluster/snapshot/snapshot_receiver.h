/* snapshot_receiver: gets a snapshot from other members into the stage.
 *
 *     IDLE --snapshot_receiver_want()--> ASKING: one member after the other, for the manifest of a snapshot
 *                                    |
 *                                  SCANNING: what is there already is found and taken
 *                                    |
 *                                  FETCHING: what is not comes, several chunks at a time
 *                                    |
 *                                  VERIFYING: all is read back, and made durable
 *                                    |
 *                                  STAGED
 *
 * Chunks are asked from the member that sent the manifest, and from each other member that turns out to have
 * one. When no node that has them is left, another manifest is asked for; all that was staged stays and is
 * used again. A member that gives a chunk or a manifest that is wrong is named, and not asked again for
 * SNAPSHOT_WRONG_MS. A snapshot that is wrong itself (a chunk has the right name and a bad page) is given up,
 * and the node that gave its manifest is asked for none for SNAPSHOT_AVOID_MS.
 *
 * A chunk in whose place there is something is asked for as a delta; one that does not make the chunk is
 * no fault of the source (delta.h), and the chunk is asked for whole. At most SNAPSHOT_FLIGHTS chunks are on
 * their way or wait for the disk, which bounds the memory. A full disk makes it wait.
 *
 * Threads: loop only; files are touched on the worker thread, a few chunks at a time. */
#ifndef QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_RECEIVER_H
#define QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_RECEIVER_H

#include "base/metrics.h"
#include "base/object.h"
#include "cluster/context/context.h"
#include "cluster/disk/snapshots.h"
#include "cluster/snapshot/snapshot_messages.h"
#include "cluster/snapshot/snapshot_sources.h"
#include "cluster/snapshot/takes.h"
#include "snapshots/stage.h"

enum {
    SNAPSHOT_FLIGHTS = 8,
    SNAPSHOT_ASK_MS = 3000,     /* for an answer about a manifest; then the next member is asked */
    SNAPSHOT_BUSY_MS = 200,     /* until a member that takes a snapshot is asked again */
    SNAPSHOT_AGAIN_MS = 1000,   /* until all are asked again when none could help */
    SNAPSHOT_SILENT_MS = 10000, /* a member from which no chunk came for so long is not asked for more */
    SNAPSHOT_WRONG_MS = 15000,
    SNAPSHOT_AVOID_MS =
        2 * SNAPSHOTS_SEND_MS,  /* then the snapshot that was wrong is not kept there any more */
    SNAPSHOT_AVOID_DOUBLED = 4, /* times at most, if it is wrong again and again */
    SNAPSHOT_RECEIVER_COUNTERS = 5,
};

enum snapshot_state {
    SNAPSHOT_IDLE,
    SNAPSHOT_ASKING,
    SNAPSHOT_SCANNING,
    SNAPSHOT_FETCHING,
    SNAPSHOT_VERIFYING,
    SNAPSHOT_STAGED,
};

/* One chunk from the moment that it is found missing until it is in the stage.
 *
 *     FREE --> FILLING --> READY --> ASKED --> ANSWERED --> PUTTING --> FREE
 *                            ^ ^       |                       |
 *                            | +-------+ not there, too late   |
 *                            +---------------------------------+ it is not what it should be
 *
 * The worker thread touches those that are FILLING or PUTTING, the loop all others. */
enum flight_state {
    FLIGHT_FREE,
    FLIGHT_FILLING,
    FLIGHT_READY,
    FLIGHT_ASKED,
    FLIGHT_ANSWERED,
    FLIGHT_PUTTING
};

struct snapshot_flight {
    enum flight_state state;
    uint32_t chunk;
    bool filled; /* on the thread: CHUNK is another one that is missing */
    bool has_base;
    uint8_t base[DELTA_SUMS_BYTES];
    uint64_t number, to;
    enum snapshot_kind kind; /* of the answer */
    struct buf bytes;        /* the answer */
    int rc;                  /* of putting it */
    struct error error;
};

struct snapshot_receiver {
    OBJECT_MAGIC;
    /* To be read. */
    enum snapshot_state state;
    bool busy; /* wait for its end when the node stops */
    struct metric counters[SNAPSHOT_RECEIVER_COUNTERS];
    /* Private. */
    struct context *context;
    bool needed;
    bool restart; /* what is staged is too old: another manifest is needed */
    bool tell;    /* STAGED: say so at the next tick */
    bool clear;   /* remove what is staged */
    uint64_t at_least;
    struct rpc_head last; /* of a question */
    struct snapshot_sources sources;
    struct buf question;

    /* ASKING */
    struct buf manifest_bytes;
    uint64_t asked, asked_number, ask_deadline_ms; /* 0: no source is being asked */
    unsigned next;                                 /* in the list of members */
    unsigned declined;                             /* in this round */
    uint64_t part_index, part_term, part_bytes;    /* of the manifest that comes in parts; 0: none yet */
    struct error trouble;                          /* why there is none yet */

    struct manifest manifest;
    struct stage_progress staged; /* as of the last work on the thread */
    uint64_t source;              /* of the manifest */
    bool manifests;               /* there was one before */

    /* On the thread. */
    struct env_work work;
    struct stage *stage;
    bool reopen;        /* STAGE is of another snapshot; the next one finds what it holds */
    uint32_t cursor;    /* where to look for the next missing chunk */
    bool step_done;     /* the scan, or the verification, has reached the end */
    bool all_asked;     /* while fetching: no missing chunk is left to ask for */
    bool removes_stage; /* the work that drops a transfer does */
    struct stage_progress seen;
    int rc;
    struct error error;

    struct snapshot_flight flights[SNAPSHOT_FLIGHTS];
    uint64_t again_ms;   /* for want of room: not before then */
    struct error logged; /* why no snapshot comes, as the operator was told last */
    uint64_t logged_ms, said_ms, rate_since_ms, rate_bytes, bytes_per_s, bytes_wire;
};

int snapshot_receiver_new(struct context *context, struct snapshot_receiver **ret_target, struct error *e);
/* Idle, or the world has crashed. NULL is fine. */
void snapshot_receiver_free(struct snapshot_receiver *t);

/* A snapshot that holds INDEX is needed. Repeated, it changes nothing as long as the one that is on its way
 * does; if not, what is staged is used for a newer one. */
void snapshot_receiver_want(struct snapshot_receiver *t, uint64_t index);
/* None is needed any more; what is staged stays for the next time, unless CLEAR. */
void snapshot_receiver_end(struct snapshot_receiver *t, bool clear);
/* The snapshot that was staged last was read as a database: is it what its manifest says? If not, the node
 * that gave the manifest is asked for none for SNAPSHOT_AVOID_MS, twice as long for each time in a row;
 * returns that time.
 */
uint64_t snapshot_receiver_judge(struct snapshot_receiver *t, bool right);
void snapshot_receiver_up(struct snapshot_receiver *t);
void snapshot_receiver_down(struct snapshot_receiver *t, uint64_t id);
/* Answers of member ID may be lost: what it was asked, it is asked again. */
void snapshot_receiver_lost(struct snapshot_receiver *t, uint64_t id);
/* An answer of member FROM. Q_CORRUPT: it is not understood. */
int snapshot_receiver_received(struct snapshot_receiver *t, uint64_t from, const uint8_t *body, size_t n,
                               struct error *e);
/* Call about every 50 ms. A snapshot that is complete and durable is returned, borrowed: once for each
 * snapshot_receiver_want() that it satisfies; else NULL. */
const struct manifest *snapshot_receiver_tick(struct snapshot_receiver *t);

struct replica_snapshot_transfer snapshot_receiver_progress(const struct snapshot_receiver *t);
/* Between two events: the invariant that is broken, as a static text; NULL: all hold. */
const char *snapshot_receiver_check_state(const struct snapshot_receiver *t);
/* The connected members that could give a snapshot, the leader first; returns how many. */
unsigned snapshot_receiver_members(const struct context *c, uint64_t ret_ids[PEERS_MAX]);
/* Before anything is fetched: Q_MISMATCH a snapshot of another cluster, or of an SQLite that this one is not.
 */
int snapshot_receiver_check(const struct context *c, const struct manifest *m, struct error *e);

#endif
