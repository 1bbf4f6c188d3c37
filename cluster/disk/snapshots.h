/* snapshots: the snapshots of this node's database that can be had from it: takes them, keeps what a receiver
 * needs, and sweeps the rest.
 *
 *                 snapshots_want()
 *     IDLE --------------------------> HOLDING: no checkpoint touches the database file from here on
 *      | ^                                |
 *      | | Q_BUSY: again in a moment      v
 *      | +----------------------------  COPYING: chunk after chunk, in steps; then checkpoints may go on
 *      | |                                |
 *      | +----------------------------  FINISHING: chunk names and manifest durable; the snapshot is kept
 *      |
 *      +-- something is not kept any more, or damaged --> SWEEPING --> IDLE
 *
 * With snapshots_lend() HOLDING leads to LENT: the file itself is read by the borrower, until
 * snapshots_return().
 *
 * What is kept is there for others: a disk that cannot read it costs the snapshot, and the node goes on.
 *
 * A snapshot is kept for two reasons, each until a time of its own: because a shipment of it is under way,
 * which asks for chunks and so moves that time (and keeps the log behind it, see snapshots_log_limit()); and
 * because a caller took it for its own use. What a start finds is kept for a while, as a shipment may go on.
 *
 * Threads: loop only; the work is done on the worker thread, a few chunks at a time. */
#ifndef QUORATE_CLUSTER_DISK_SNAPSHOTS_H
#define QUORATE_CLUSTER_DISK_SNAPSHOTS_H

#include "base/metrics.h"
#include "base/object.h"
#include "cluster/context/context.h"
#include "raft_glue/member/consensus.h"
#include "snapshots/catalog.h"
#include "snapshots/take.h"
#include "storage/engine/store.h"

enum {
    SNAPSHOTS_SEND_MS = 30000, /* a shipment that asks for nothing for so long is over */
    SNAPSHOTS_KEPT_MAX = 8,    /* at once; the one that would go first makes room */
    SNAPSHOTS_DAMAGED_MAX = 16,
    SNAPSHOTS_COUNTERS = 5,
};

struct kept_snapshot {
    uint64_t index, term, bytes;
    uint32_t chunks;
    /* Private. */
    uint64_t sent_until_ms, kept_until_ms;
    uint64_t keep_ms; /* what a touch adds */
};

/* The database file as it is at one index, lent to a reader that needs all of it. Unlike a snapshot it takes
 * no room on the disk, but no checkpoint is made meanwhile: for a disk that is full. One at a time. */
struct file_loan {
    /* FAILED NULL: the file at PATH, of BYTES, is the database at INDEX until it is given back. Comes once.
     */
    void (*ready)(struct file_loan *, const struct error *failed);
    /* The file changes from now on, as the database is replaced: what was read since is worth nothing. It is
     * given back. */
    void (*ended)(struct file_loan *);
    const char *path;
    uint64_t bytes, index;
    struct error damage; /* the reader sets it if a page fails its checksum; Q_OK otherwise */
};

struct snapshots_config {
    struct context *context; /* of these callbacks, too */
    /* Bytes of the disk that are for others: a take ends with Q_NO_SPACE before fewer are free. */
    uint64_t (*spare)(void *ctx);
    /* A take has ended. FAILED: NULL, or why; Q_CLOSED: it was called off. */
    void (*done)(void *ctx, const struct error *failed);
    void (*corrupt)(void *ctx, const struct error *why); /* a page of the database is bad; DONE has come */
};

enum snapshots_phase {
    SNAPSHOTS_IDLE,
    SNAPSHOTS_HOLDING,
    SNAPSHOTS_LENT,
    SNAPSHOTS_COPYING,
    SNAPSHOTS_FINISHING,
    SNAPSHOTS_SWEEPING
};

struct kept_snapshots {
    struct kept_snapshot of[SNAPSHOTS_KEPT_MAX];
    unsigned count;
};

struct snapshots {
    OBJECT_MAGIC;
    /* To be read. When the node stops, wait until it is IDLE and nothing is WANTED. */
    enum snapshots_phase phase;
    bool wanted;
    struct chunk_store *chunks;    /* the worker thread's */
    struct take_progress progress; /* as of the last step of the take */
    struct metric counters[SNAPSHOTS_COUNTERS];
    /* Private. */
    struct snapshots_config config;
    struct context *context;
    struct catalog *catalog; /* the worker thread's */
    struct kept_snapshots kept;

    bool called_off;
    struct file_loan *loan; /* the file is, or is to be, lent; NULL: not */
    bool unswept;           /* something may be there that is not kept */
    uint64_t again_ms, since_ms;

    /* What is on the thread. */
    struct env_work work;
    struct take *take;
    struct take_config take_config;
    uint64_t spare; /* bytes that stay free */
    struct store_snapshot held;
    bool holds, copied;
    struct kept_snapshots keep;                      /* what the sweep keeps */
    struct chunk_name remove[SNAPSHOTS_DAMAGED_MAX]; /* before anything is taken again */
    unsigned remove_count;
    bool lost[SNAPSHOTS_KEPT_MAX]; /* of KEEP: its manifest cannot be read */
    uint64_t swept_chunks, swept_bytes;
    int rc;
    struct error error;

    struct chunk_name damaged[SNAPSHOTS_DAMAGED_MAX]; /* to be removed */
    unsigned damaged_count;
};

/* Blocking: reads the names of the chunks and the manifests that are there. Errors: Q_IO, Q_NOMEM. */
int snapshots_open(const struct snapshots_config *config, struct snapshots **ret_snapshots, struct error *e);
/* Idle, or the world has crashed. NULL is fine. */
void snapshots_free(struct snapshots *s);

/* Takes a snapshot of what is applied; if one is being taken already, that goes on. DONE comes. */
void snapshots_want(struct snapshots *s);
bool snapshots_taking(const struct snapshots *s); /* or lending */
/* Lends the database file; LOAN is kept until it is over. Errors, without READY: Q_BUSY a snapshot is being
 * taken or the file is lent already; Q_CLOSED. */
int snapshots_lend(struct snapshots *s, struct file_loan *loan, struct error *e);
/* It is over, also before READY came. Nothing if it has ended already. */
void snapshots_return(struct snapshots *s, struct file_loan *loan);
/* The newest one that is kept, is not older than INDEX, and behind which the log goes on here; NULL: none.
 * Borrowed until the next call. */
const struct kept_snapshot *snapshots_find(const struct snapshots *s, uint64_t index);
struct kept_snapshot *snapshots_find_exact(struct snapshots *s, uint64_t index, uint64_t term);
/* Keeps it: for a shipment for SNAPSHOTS_SEND_MS from now on, or for KEEP_MS (0: for what it was kept for
 * before). False: it is not kept (any more). */
bool snapshots_send(struct snapshots *s, uint64_t index, uint64_t term);
bool snapshots_keep(struct snapshots *s, uint64_t index, uint64_t term, uint64_t keep_ms);
/* It is not what it was: the manifest or, with a NAME, that chunk, which must not pass for stored any more.
 */
void snapshots_damaged(struct snapshots *s, uint64_t index, uint64_t term, const struct chunk_name *name,
                       const struct error *why);
/* The database is not what it should be, or is about to be replaced: calls off the take under way. With
 * EVERYTHING nothing that was taken of it is kept either. */
void snapshots_cancel(struct snapshots *s, bool everything);
/* Lets go of all that are kept; a take under way goes on. True: no file of them is left. */
bool snapshots_drop(struct snapshots *s);
/* Up to where shipments let the log go; UINT64_MAX: none is under way. */
uint64_t snapshots_log_limit(const struct snapshots *s);

/* Call about every 50 ms. */
void snapshots_tick(struct snapshots *s);

#endif
