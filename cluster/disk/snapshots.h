/* snapshots: the snapshots that this node offers of its database. It takes them, keeps those that a receiver
 * needs, and deletes (sweeps) the rest.
 *
 *                 snapshots_request()
 *     IDLE --------------------------> HOLDING: no checkpoint touches the database file
 *      | ^                                |
 *      | | Q_BUSY: again in a moment      v
 *      | +----------------------------  NAMING: the chunks that have changed, in steps; checkpoints resume
 *      |                                        after the first one. Then the snapshot is kept
 *      |
 *      +-- a snapshot has expired or is damaged --> SWEEPING --> IDLE
 *
 * A snapshot stays in the database file (snapshots/in_place.h). If it is lost during NAMING, it is taken
 * again, and the file is held to the end.
 *
 * After snapshots_lend(), HOLDING leads to LENT, until snapshots_return().
 *
 * Kept snapshots serve only others. If the disk cannot read one, it is dropped, and the node continues.
 *
 * A snapshot is kept for two reasons, each with its own expiry. A transfer may be in progress: each request
 * for chunks extends its expiry, and the log after the snapshot is kept, too (snapshots_log_limit()). Or a
 * caller took it for its own use.
 *
 * Threads: loop only; the work is done on the worker thread, a few chunks at a time. */
#ifndef QUORATE_CLUSTER_DISK_SNAPSHOTS_H
#define QUORATE_CLUSTER_DISK_SNAPSHOTS_H

#include "base/metrics.h"
#include "base/object.h"
#include "cluster/context/context.h"
#include "raft_glue/member/consensus.h"
#include "snapshots/naming.h"
#include "storage/engine/checkpointer.h"
#include "storage/engine/store.h"

enum {
    SNAPSHOTS_SEND_MS = 30000, /* a transfer is over when it has requested nothing for this long */
    SNAPSHOTS_KEPT_MAX = 8,    /* beyond this number, the snapshot that expires first is dropped */
    SNAPSHOTS_COUNTERS = 5,
};

struct kept_snapshot {
    uint64_t index, term, bytes;
    uint32_t chunks;
    /* Private. */
    uint64_t sent_until_ms, kept_until_ms;
    uint64_t keep_ms; /* how far snapshots_keep() extends the expiry */
};

/* The database file at one index, lent to a vacuum, or to a dump that adds a private snapshot. No checkpoint
 * runs meanwhile. There is one loan at a time. */
struct file_loan {
    /* Called once. If FAILED is NULL, the file at PATH has BYTES, and is the database at INDEX until it is
     * returned. */
    void (*ready)(struct file_loan *, const struct error *failed);
    /* Called when the database is about to be replaced. Data that is read from now on is invalid, and the
     * file counts as returned. */
    void (*ended)(struct file_loan *);
    const char *path;
    uint64_t bytes, index;
    uint64_t spare;      /* for in_place_add() */
    struct error damage; /* the reader sets it if a page fails its checksum; Q_OK otherwise */
    struct list link;    /* private, while it waits (takes.h) */
};

struct snapshots_config {
    struct context *context; /* also the argument of these callbacks */
    /* The bytes of the disk that must stay free. A snapshot is lost before it uses them. */
    uint64_t (*spare)(void *ctx);
    uint64_t (*room)(void *ctx); /* the bytes that writes can take before the disk counts as full */
    /* Called when taking a snapshot has ended. FAILED is NULL on success, and Q_CLOSED after a
     * cancellation. */
    void (*done)(void *ctx, const struct error *failed);
    void (*corrupt)(void *ctx, const struct error *why); /* called after DONE if a database page is bad */
};

enum snapshots_phase {
    SNAPSHOTS_IDLE,
    SNAPSHOTS_HOLDING,
    SNAPSHOTS_LENT,
    SNAPSHOTS_NAMING,
    SNAPSHOTS_SWEEPING
};

struct kept_snapshots {
    struct kept_snapshot of[SNAPSHOTS_KEPT_MAX];
    unsigned count;
};

struct snapshots {
    OBJECT_MAGIC;
    /* Read-only. When the node stops, wait until PHASE is IDLE and WANTED is false. */
    enum snapshots_phase phase;
    bool wanted;
    const char *blocked; /* why the wanted snapshot has not begun for a long time, or NULL */
    struct in_place *in_place;
    struct {
        uint64_t bytes_done, bytes_all;
    } progress; /* as of the last step of NAMING */
    struct metric counters[SNAPSHOTS_COUNTERS];
    /* Private. */
    struct snapshots_config config;
    struct context *context;
    struct kept_snapshots kept;

    bool is_cancelled;
    bool is_for_member;     /* true if a member waits for the snapshot that is being taken */
    bool holds_to_end;      /* true if that snapshot was lost once */
    bool doubts_names;      /* true if the next snapshot must use no cached name */
    uint64_t replaced;      /* of in_place_counts(), at the last tick */
    uint64_t dropped;       /* the private snapshots up to this number are to be removed */
    struct file_loan *loan; /* the pending or active loan, or NULL */
    bool unswept;           /* true if the disk may have files of snapshots that are not kept */
    uint64_t again_ms, since_ms;

    /* Used by the work on the thread. */
    struct env_work work;
    bool insists; /* true if the hold that WORK takes may stop long reads */
    struct naming naming;
    struct chunk_batch *batch; /* during NAMING */
    struct manifest head;
    uint64_t spare; /* bytes that stay free */
    struct store_snapshot held;
    bool holds, forgets_names;
    struct kept_snapshots keep; /* the snapshots that the sweep keeps */
    uint64_t sweep_up_to;       /* DROPPED, for the sweep */
    /* The files of an earlier release, which the first sweep deletes. */
    struct catalog *catalog;
    struct chunk_store *chunks;
    uint64_t swept_chunks, swept_bytes;
    int rv;
    struct error error;
};

/* Blocks while it lists the snapshots that an earlier release has stored as files. Errors: Q_IO, Q_NOMEM,
 * Q_NO_SPACE. */
[[nodiscard]] int snapshots_open(const struct snapshots_config *config, struct snapshots **ret_snapshots,
                                 struct error *e);
/* S must be idle, unless the simulator has crashed the node. Accepts NULL. */
void snapshots_free(struct snapshots *s);

/* Takes a snapshot of the applied state, unless a snapshot is already being taken. DONE is called at
 * its end. */
void snapshots_request(struct snapshots *s);
/* The same for a member, which also needs the log after it. */
void snapshots_request_for_member(struct snapshots *s);
bool snapshots_taking(const struct snapshots *s);    /* also true during a loan */
bool snapshots_will_lend(const struct snapshots *s); /* true from snapshots_lend() until READY */
/* Lends the database file. LOAN is kept until the loan ends. Errors (READY is not called): Q_BUSY a snapshot
 * is being taken or the file is already lent; Q_CLOSED. */
[[nodiscard]] int snapshots_lend(struct snapshots *s, struct file_loan *loan, struct error *e);
/* Ends the loan, even before READY was called. Does nothing if the loan has already ended. */
void snapshots_return(struct snapshots *s, struct file_loan *loan);
/* The newest kept snapshot that is not older than INDEX and from which this node's log continues, or NULL.
 * Borrowed until the next call. */
const struct kept_snapshot *snapshots_find(const struct snapshots *s, uint64_t index);
/* The same, whether or not the log continues from it. */
const struct kept_snapshot *snapshots_find_for_backup(const struct snapshots *s, uint64_t index);
struct kept_snapshot *snapshots_find_exact(struct snapshots *s, uint64_t index, uint64_t term);
/* Extend the expiry of a snapshot: for a transfer, to SNAPSHOTS_SEND_MS from now; or to KEEP_MS from now (0:
 * the same duration as before). They return false if the snapshot is not kept. */
bool snapshots_send(struct snapshots *s, uint64_t index, uint64_t term);
bool snapshots_keep(struct snapshots *s, uint64_t index, uint64_t term, uint64_t keep_ms);
/* Drops a snapshot that is damaged or lost. The next one uses no cached name. */
void snapshots_damaged(struct snapshots *s, uint64_t index, uint64_t term, const struct error *why);
/* Cancels the snapshot that is being taken, because the database is wrong or about to be replaced. With
 * EVERYTHING it also calls snapshots_drop(). */
void snapshots_cancel(struct snapshots *s, bool everything);
/* Drops all kept snapshots, and those of dumps. A snapshot that is being taken continues. Returns true if
 * their files are gone. */
bool snapshots_drop(struct snapshots *s);
/* The index up to which transfers allow the log to be compacted; UINT64_MAX if none is in progress. */
uint64_t snapshots_log_limit(const struct snapshots *s);

/* Call about every 50 ms. */
void snapshots_tick(struct snapshots *s);

#endif
