/* snapshot_receiver: fetches a snapshot from other members into the stage (snapshots/stage.h).
 *
 *     IDLE
 *       |  snapshot_receiver_want()
 *     ASKING      asks one member at a time for the manifest of a snapshot
 *       |
 *     SCANNING    finds and reuses the chunks that this node has already
 *       |
 *     FETCHING    fetches the missing chunks, several at a time
 *       |
 *     VERIFYING   reads all chunks back, and makes them durable
 *       |
 *     STAGED
 *
 * The receiver requests chunks from the member that sent the manifest, and from every other member that turns
 * out to have them. When no such member is left, it requests another manifest, and reuses the staged chunks.
 * A member that sends an invalid chunk or manifest is logged, and not asked for SNAPSHOT_WRONG_MS. If the
 * snapshot itself is invalid (a chunk has the right name but a bad page), the receiver abandons it, and
 * requests no manifest from its source for SNAPSHOT_AVOID_MS.
 *
 * If this node has data at a chunk's offset, it requests the chunk as a delta. A delta that does not produce
 * the chunk is not the source's fault (delta.h); the receiver then requests the whole chunk. At most
 * SNAPSHOT_FETCHES_MAX chunks are in transit or wait for the disk, which bounds the memory. On a full disk
 * the receiver waits.
 *
 * Threads: loop only; the worker thread accesses the files, a few chunks at a time. */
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
    SNAPSHOT_FETCHES_MAX = 8,
    SNAPSHOT_ASK_MS = 3000,     /* timeout of a manifest question; then the next member is asked */
    SNAPSHOT_BUSY_MS = 200,     /* delay before a busy member is asked again */
    SNAPSHOT_AGAIN_MS = 1000,   /* delay before a new round, after all members have declined */
    SNAPSHOT_SILENT_MS = 10000, /* a member that sends no chunk for this long is not asked for more */
    SNAPSHOT_REMIND_MS = SNAPSHOTS_SEND_MS / 3,
    SNAPSHOT_WRONG_MS = 15000,
    /* After this time, the source no longer keeps the invalid snapshot. */
    SNAPSHOT_AVOID_MS = 2 * SNAPSHOTS_SEND_MS,
    SNAPSHOT_AVOID_DOUBLED = 4, /* how often that time doubles at most, if the source stays wrong */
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

/* The fetch of one chunk, from when the chunk is found missing until it is in the stage.
 *
 *     FREE --> FILLING --> READY --> ASKED --> ANSWERED --> PUTTING --> FREE
 *                            ^ ^       |                       |
 *                            | +-------+ refused, or timed out |
 *                            +---------------------------------+ the chunk is invalid
 *
 * FILLING finds the next missing chunk and computes the sums of its base; PUTTING writes the chunk. A fetch
 * in these two states belongs to the worker thread, in all others to the loop. */
enum fetch_state { FETCH_FREE, FETCH_FILLING, FETCH_READY, FETCH_ASKED, FETCH_ANSWERED, FETCH_PUTTING };

struct snapshot_fetch {
    enum fetch_state state;
    uint32_t chunk;
    bool filled; /* True if the worker thread has set CHUNK to the next missing chunk. */
    bool has_base;
    uint8_t base[DELTA_SUMS_BYTES];
    uint64_t number, to;     /* the question's number, and the member that was asked */
    enum snapshot_kind kind; /* of the answer */
    struct buf bytes;        /* the answer */
    int rv;                  /* result of stage_put() */
    struct error error;
};

struct snapshot_receiver {
    OBJECT_MAGIC;
    /* Read-only for other modules. */
    enum snapshot_state state;
    bool busy; /* True while work runs on the worker thread. A stopping node must wait for it. */
    struct metric counters[SNAPSHOT_RECEIVER_COUNTERS];
    /* Private. */
    struct context *context;
    bool needed;
    bool restart;        /* True if the current snapshot is too old, so that another manifest is needed. */
    bool reports_staged; /* True if the next tick returns the staged manifest. */
    bool clear;          /* True if the stage is to be removed when the running work ends. */
    uint64_t at_least;
    struct rpc_head last; /* head of the last question */
    struct snapshot_sources sources;
    struct buf question;

    /* ASKING */
    struct buf manifest_bytes;
    uint64_t asked, asked_number, ask_deadline_ms; /* ASKED is the member being asked, or 0 */
    unsigned next;                                 /* position in the list of members */
    unsigned declined;                             /* members that have declined in this round */
    uint64_t part_index, part_term, part_bytes;    /* of the manifest that is arriving in parts, or 0 */
    struct error ask_error;                        /* why the last request for a manifest failed */

    struct manifest manifest;
    struct stage_progress staged; /* the loop's copy of SEEN */
    uint64_t source;              /* the member that sent the manifest */
    uint64_t manifest_length;     /* its bytes */
    uint64_t reminded_ms;         /* when SOURCE was last asked about this snapshot */
    bool had_manifest;            /* True if this transfer has had a manifest. */

    /* These belong to the worker thread while BUSY. */
    struct env_work work;
    struct stage *stage;
    bool reopen;        /* True if STAGE is of an earlier manifest, and must be reopened. */
    uint32_t cursor;    /* where to look for the next missing chunk */
    bool step_done;     /* True if the scan or the verification is complete. */
    bool all_asked;     /* True if every missing chunk has been assigned to a fetch. */
    bool removes_stage; /* True if the work that ends a transfer also removes the stage. */
    struct stage_progress seen;
    int rv;
    struct error error;

    struct snapshot_fetch fetches[SNAPSHOT_FETCHES_MAX];
    uint64_t retry_at_ms; /* earliest retry after lack of disk space or memory */
    struct error logged;  /* the last logged reason why the transfer waits */
    uint64_t logged_ms, last_log_ms, rate_since_ms, rate_bytes, bytes_per_s, bytes_wire;
};

[[nodiscard]] int snapshot_receiver_new(struct context *context, struct snapshot_receiver **ret_receiver,
                                        struct error *e);
/* The receiver must not be busy, unless the simulated node has crashed. Accepts NULL. */
void snapshot_receiver_free(struct snapshot_receiver *t);

/* Requests a snapshot that contains INDEX. Changes nothing if the snapshot being fetched contains it.
 * Otherwise the receiver fetches a newer snapshot, and reuses the staged chunks. */
void snapshot_receiver_want(struct snapshot_receiver *t, uint64_t index);
/* Ends the transfer. The staged chunks are kept for the next transfer, unless CLEAR. */
void snapshot_receiver_end(struct snapshot_receiver *t, bool clear);
/* Reports whether the last staged snapshot, read as a database, matches its manifest. If not, the receiver
 * requests no manifest from its source for SNAPSHOT_AVOID_MS, doubled for each consecutive failure. Returns
 * that time, or 0 if RIGHT. */
uint64_t snapshot_receiver_report_verified(struct snapshot_receiver *t, bool right);
/* A member has connected, or member ID has disconnected. */
void snapshot_receiver_connected(struct snapshot_receiver *t);
void snapshot_receiver_disconnected(struct snapshot_receiver *t, uint64_t id);
/* Answers of member ID may have been lost: repeats the pending questions to it. */
void snapshot_receiver_lost(struct snapshot_receiver *t, uint64_t id);
/* Handles an answer of member FROM. Returns Q_CORRUPT if it is malformed. */
[[nodiscard]] int snapshot_receiver_received(struct snapshot_receiver *t, uint64_t from, const uint8_t *body,
                                             size_t n, struct error *e);
/* Call about every 50 ms. Returns the manifest (borrowed) of a complete and durable snapshot, once for each
 * snapshot_receiver_want() that it satisfies. Otherwise returns NULL. */
const struct manifest *snapshot_receiver_tick(struct snapshot_receiver *t);

struct replica_snapshot_transfer snapshot_receiver_progress(const struct snapshot_receiver *t);
/* Call between two events. Returns a static text that names a broken invariant, or NULL if all hold. */
const char *snapshot_receiver_check_state(const struct snapshot_receiver *t);
/* Lists the connected members that could send a snapshot, the leader first. Returns their number. */
unsigned snapshot_receiver_members(const struct context *c, uint64_t ret_ids[PEERS_MAX]);
/* Checks a manifest before any chunk is fetched. Returns Q_MISMATCH if the snapshot is from another cluster
 * or an incompatible SQLite. */
[[nodiscard]] int snapshot_receiver_check(const struct context *c, const struct manifest *m, struct error *e);

#endif
