/* replica: a whole node without HTTP and library: it connects the store, the log, consensus and the peers.
 * It reaches the world only through struct env, so the daemon and the simulator run the same code.
 *
 * Four events drive its modules (replica.c):
 *     a frame arrives                            the module for its type receives it
 *     role, term, leader or members change       waiting writes continue, or fail
 *     entries were applied                       waiting reads and writes continue; the log may be compacted
 *     a tick, every 50 ms                        deadlines and retries
 * A stop refuses new work, transfers leadership, waits for running work, closes the connections, and makes
 * the database durable.
 *
 * A feature is a client of this header, and of those beside it: replica_status.h, replica_snapshots.h,
 * replica_dump.h, committed_log.h and peer_call.h. A feature that needs the events attaches a struct
 * replica_part. The replica names no feature.
 *
 * Threads: loop only, unless a function says otherwise. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_H

#include "base/metrics.h"
#include "cluster/context/replica_config.h"
#include "raft_glue/log/log_wipe.h"
#include "storage/command/touched.h"

struct context; /* cluster/context/context.h */
struct replica;
struct replica_change;  /* cluster/membership/changes.h */
struct replica_check;   /* cluster/integrity/content_check.h */
struct replica_request; /* cluster/requests/request.h */

/* A read that waits for a change reports a missing leader after this time. */
enum { REPLICA_LEADERLESS_MS = 3000 };

/* ---- start and stop ---- */

/* Locks the directory, then opens and verifies meta, log and database. It blocks, and replays nothing.
 * Errors: Q_INVALID, Q_CONFLICT (the directory is in use), Q_MISMATCH (another cluster, id or version),
 * Q_CORRUPT, Q_IO, Q_NO_SPACE, Q_NOMEM. */
[[nodiscard]] int replica_open(const struct replica_config *config, struct replica **ret_replica,
                               struct error *e);
/* Sets the URL of the HTTP port, if it was unknown at replica_open(). Call it before replica_start(). */
void replica_set_api_address(struct replica *r, const char *api_address);
/* As entry_watch_start(). Optional; call it before replica_start(). */
void replica_read_mark(struct replica *r, bool after_crash);
/* Listens, connects to the members, and starts consensus. replica_stop() must follow, also after an error. */
[[nodiscard]] int replica_start(struct replica *r, struct error *e);
/* As peers_set_secrets(). Call it after replica_start(). */
void replica_set_secrets(struct replica *r, const struct peers_secrets *secrets);
/* As peers_retry_certificates(). */
void replica_retry_certificates(struct replica *r);
/* Prepares a stop while the node still serves: it hands over leadership, within HANDOVER_WAIT_MS and
 * HANDOVER_TRANSFER_MS, and then its vote, within DEPARTURE_STOP_MS. DONE is called once, possibly inside
 * this call, also if the handover fails; but not after FATAL or replica_stop(). */
void replica_step_down(struct replica *r, void (*done)(void *ctx));
/* Stops as described above. STOPPED is called once; then call replica_free(). */
void replica_stop(struct replica *r, void (*stopped)(void *ctx));
/* Replaces or interrupts replica_stop() after FATAL. It answers all requests with Q_CLOSED, or with Q_UNKNOWN
 * if they may have been done, and may be called again for later requests. Call replica_free() when the env
 * has no more work in progress. */
void replica_abandon(struct replica *r);
/* True if the other members have shown that this node cannot serve again: they have removed it, or they
 * remember data that its new directory lacks. RET_WHY then gets Q_CLOSED, the cause and the remedy. */
bool replica_is_excluded(struct replica *r, struct error *ret_why);
/* Ends the replica as a fatal error does, and calls FATAL with WHY. */
void replica_end(struct replica *r, const struct error *why);
/* R may be NULL. After a simulated crash there is no replica_stop(), and pending requests get no callback. */
void replica_free(struct replica *r);

/* ---- features ---- */

struct replica_part;

/* The events that a feature receives. Each function but FREE may be NULL. After a fatal error, only STOP,
 * ABORT and FREE are called. */
struct replica_part_type {
    void (*tick)(struct replica_part *);    /* every 50 ms */
    void (*applied)(struct replica_part *); /* entries were applied */
    void (*changed)(struct replica_part *); /* the state of Raft may have changed, such as the leader */

    uint8_t frame_type; /* the enum frame_type for RECEIVED; 0: it has none */
    int (*received)(struct replica_part *, uint64_t from, const uint8_t *body, size_t n, struct error *e);
    void (*connected)(struct replica_part *, uint64_t id);   /* frames can be sent to the member now */
    void (*reconnected)(struct replica_part *, uint64_t id); /* the member may have restarted */

    /* True while it makes a copy of the database, for which other copies leave room on the disk. */
    bool (*copies_database)(const struct replica_part *);
    void (*register_metrics)(struct replica_part *, struct metrics *); /* see replica_metrics() */
    const char *(*check_state)(const struct replica_part *);           /* see replica_check_state() */

    void (*stop)(struct replica_part *);          /* the replica accepts no new work */
    void (*abort)(struct replica_part *);         /* the stop waits no longer; may be called again */
    bool (*is_idle)(const struct replica_part *); /* the stop waits for true */
    void (*free)(struct replica_part *);          /* consensus is gone, and the store is still open */
};

/* The feature embeds it. */
struct replica_part {
    const struct replica_part_type *type;
    struct list link; /* private */
};

/* Call it between replica_open() and replica_start(), once for each type. PART is kept until its FREE. Parts
 * receive each event in the order in which they were attached. */
void replica_attach(struct replica *r, struct replica_part *part);
/* Returns the part of that TYPE, which must be attached. */
struct replica_part *replica_part(const struct replica *r, const struct replica_part_type *type);
/* Sends a frame to a member, if that is connected. */
void replica_send(struct replica *r, uint64_t to, uint8_t frame_type, const void *body, size_t n);
/* The configuration with which R was opened; borrowed. */
const struct replica_config *replica_config(const struct replica *r);
/* The replica's own modules. Only the features in cluster/ use them: streams and vacuum. */
struct context *replica_context(struct replica *r);

/* ---- requests ---- */

/* Runs a command. A write goes through the log, and a follower forwards it to the leader. A read runs as its
 * level demands. A COMMAND_SQL_REQUEST whose statements all read counts as a read. */
void replica_submit(struct replica *r, struct replica_request *request);

/* Decides anew whether the reads of replica_reads.h may run. Call it before the loop waits for events. */
void replica_permit_reads(struct replica *r);

/* As readers_find_tables(); on a reader thread. */
void replica_read_tables(struct replica *r, const uint8_t *command, size_t n,
                         struct touched_tables *ret_tables);
/* As touched_since(). */
bool replica_touched(const struct replica *r, const struct touched_tables *tables, uint64_t index);

/* A wait until this node has applied INDEX. REACHED is called once; errors: Q_TIMEOUT, Q_CLOSED. A wait for
 * index 0 ends at the next tick, applied entry, or change of term or leader. */
struct replica_wait {
    uint64_t index, deadline_ms;
    void (*reached)(struct replica_wait *, const struct error *failed);
    struct list link; /* private */
};
void replica_wait(struct replica *r, struct replica_wait *wait);
/* Cancels a wait whose REACHED has not been called. */
static inline void replica_end_wait(struct replica_wait *wait)
{
    list_remove(&wait->link);
}

/* ---- state ---- */

uint64_t replica_id(const struct replica *r);

/* The part of the status that changes with every event. It is cheap to get. */
struct replica_role {
    bool leads, fenced, removed;
    bool accepts_writes;     /* it leads, and neither transfers leadership nor stops */
    bool left_behind;        /* its disk hangs, and another node leads */
    bool files_missing;      /* see cluster/disk/file_watch.h */
    bool audits;             /* commands must name their sender (storage/execute/audit.h) */
    uint8_t command_version; /* as in struct replica_status */
    uint64_t term, leader, last, commit, applied;
    const char *missing_file; /* the path of one, with FILES_MISSING; valid until the loop continues */
};
void replica_role(struct replica *r, struct replica_role *ret_role);
/* The SQLite that runs the database now. Any thread. */
enum which_sqlite replica_sqlite(const struct replica *r);
/* True if this node's clock is far from the majority's. Nothing may then be deleted by its age. */
bool replica_clock_is_wrong(const struct replica *r);

/* Registers all counters and histograms of the replica and of its parts. METRICS is kept. */
void replica_metrics(struct replica *r, struct metrics *metrics);
/* Call it between two events. Returns a broken invariant of the replica or of a part as a static text, or
 * NULL if all hold. It changes nothing. */
const char *replica_check_state(struct replica *r);

/* ---- administration ---- */

/* Asks the leader for a membership change; see changes.h. DONE reports that the leader has accepted it, and
 * member_status_shows() that it is complete. */
void replica_change_member(struct replica *r, struct replica_change *change);

/* Applies the operator's decision about this node's disputed content. If it is RIGHT, the node may lead and
 * answer; else it fetches the content of the others. Errors: Q_CONFLICT (the content is not disputed, no
 * member can provide another, or another member leads). */
[[nodiscard]] int replica_resolve_dispute(struct replica *r, bool right, struct error *e);

/* Reads this node's whole database and compares it with its digest (scanner_check()). If they differ, all
 * members compute the digests of the affected tables again, and apply nothing meanwhile. CHECK is kept until
 * DONE. Errors, without DONE: Q_BUSY (another check is running), Q_CLOSED. */
[[nodiscard]] int replica_check(struct replica *r, struct replica_check *check, struct error *e);

/* Copies the WAL into the database, and removes the log entries that all members have. Returns false if it
 * cannot begin now, because a snapshot is being taken. */
bool replica_compact(struct replica *r);
bool replica_is_compacting(const struct replica *r);
/* Writes the files with the members, their memory, their versions of SQLite and the cluster info again.
 * Blocks for small writes. Errors: Q_CLOSED; those of the disk. */
[[nodiscard]] int replica_rewrite_files(struct replica *r, struct error *e);
/* As log_wipe() of raft_glue/log/log.h. */
enum log_wipe replica_wipe_log(struct replica *r, uint64_t index);

#endif
