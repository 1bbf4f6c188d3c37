/* replica: a whole node without HTTP and library: store, log, consensus and peers, tied together.
 * It does not know HTTP, the command line, or which world it runs in: everything outside comes through struct
 * env, so the daemon and the simulator run the same code.
 *
 * Four events drive its parts (replica.c):
 *     a frame comes                              the part that its type names gets it
 *     role, term, leader or members change       writes that wait go on, or fail
 *     entries were applied                       reads, transactions and writes that wait go on; compaction
 *     a tick, every 50 ms                        deadlines, and all that is tried again
 * A stop refuses new work, transfers leadership, waits for what is under way, closes the connections, and
 * makes the database durable.
 *
 * Threads: loop only, but for the parts that it hands to other threads itself. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_H

#include "base/env.h"
#include "base/metrics.h"
#include "cluster/context/replica_config.h"
#include "cluster/context/rpc.h"
#include "cluster/directory/members.h"
#include "cluster/integrity/content_check.h"
#include "cluster/membership/changes.h"
#include "cluster/requests/request.h"
#include "cluster/snapshot/takes.h"
#include "cluster/streams/conflicts.h"
#include "cluster/streams/stream_request.h"
#include "cluster/transport/peers.h"
#include "cluster/vacuum/vacuum.h"
#include "raft_glue/log/log_wipe.h"
#include "snapshots/chunks/history_mark.h"
#include "storage/engine/store.h"

struct replica;

/* A read that waits for a change reports a missing leader after this time. */
enum { REPLICA_LEADERLESS_MS = 3000 };

/* Blocking: locks the directory, opens meta, log and database, verifies them, replays nothing. Errors name
 * what is wrong and where: Q_INVALID, Q_CONFLICT (the directory is in use), Q_MISMATCH (another cluster, id,
 * version), Q_CORRUPT, Q_IO, Q_NO_SPACE, Q_NOMEM. */
int replica_open(const struct replica_config *config, struct replica **ret_replica, struct error *e);
/* As peers_set_secrets(). After replica_start(). */
void replica_set_secrets(struct replica *r, const struct peers_secrets *secrets);
/* As peers_retry_certificates(). */
void replica_retry_certificates(struct replica *r);
/* Before replica_start(): the URL, where it is known only now. */
void replica_set_api_address(struct replica *r, const char *api_address);
/* Listens, dials the members, starts the core. After an error, too, the replica is ended by replica_stop().
 */
int replica_start(struct replica *r, struct error *e);
/* Refuses new work, transfers leadership if it leads, answers or fails what is pending, makes the database
 * durable and closes. STOPPED comes once; then replica_free(). */
void replica_stop(struct replica *r, void (*stopped)(void *ctx));
/* Before a stop, while the node still serves: a leader hands over as handover.h says. DONE comes once, maybe
 * inside the call, also if the handover fails; not after FATAL or replica_stop(). */
void replica_step_down(struct replica *r, void (*done)(void *ctx));
/* After FATAL, in place of replica_stop() or in the middle of it: answers all requests, with Q_CLOSED, or
 * Q_UNKNOWN where it may have been done. It may be called again, for requests that have come since. When the
 * env has nothing in flight any more, replica_free(). */
void replica_abandon(struct replica *r);
/* Also after a crash of a simulated world, without replica_stop(): pending requests get no callback. NULL is
 * fine. */
void replica_free(struct replica *r);

/* Runs a command: writes through the log (from a follower by way of the leader), reads by their level.
 * A COMMAND_SQL_REQUEST whose statements all read counts as a read. */
void replica_submit(struct replica *r, struct replica_request *request);

/* Runs the steps of a stream. Those of an open transaction run at the leader. */
void replica_submit_stream(struct replica *r, struct stream_request *request);

/* Lets one member of the cluster after the other rewrite its database file without unused pages, or joins the
 * run that is under way here; see vacuum.h. WAIT is kept until DONE or replica_forget_vacuum(), after which
 * the run goes on. Errors, without DONE: Q_CLOSED this node stops; Q_NO_LEADER it was removed from the
 * cluster. */
int replica_vacuum(struct replica *r, struct vacuum_wait *wait, struct error *e);
void replica_forget_vacuum(struct vacuum_wait *wait);
/* Borrowed, and changes with the run. */
const struct vacuum_view *replica_vacuum_view(const struct replica *r);

/* Reads on threads of the program that has the node inside, without the loop. The loop says again and again
 * whether they may, the last time before it waits for events. */
void replica_permit_reads(struct replica *r);
/* Any thread, until replica_free() begins. Runs a command that reads, if it takes BRIEF_MS at most, and gives
 * what replica_submit() would give for READ_NONE, not older than MIN_INDEX. Any error means that nothing is
 * in RESULT, and that replica_submit() has to do it. */
int replica_read_on_caller_thread(struct replica *r, struct cursor command, uint64_t min_index,
                                  unsigned brief_ms, struct buf *result, uint64_t *ret_index);

struct replica_member {
    uint64_t id;
    char address[PEERS_ADDRESS_MAX + 1], api_address[PEERS_ADDRESS_MAX + 1];
    bool voter, leader, reachable; /* reachable: connected, or this node itself */
    enum member_role role;         /* in the newest configuration that this node knows */
    enum member_state wanted;
    uint64_t changed; /* index of the entry that changed what is wanted, or the address; 0: the first list */
    bool caught_up;   /* on the leader: its log is the leader's but for the last moments */
    bool disk_full;   /* as it told us */
    enum backup_role backup_role; /* the same */
    char encryption[16];          /* of the connection to it: see peers_protection() */
    char proof[16];               /* as above */
    char refusal[ERROR_TEXT_MAX]; /* as above */
    uint64_t match;               /* on the leader: durable there up to this index; 0 elsewhere */
    uint64_t last_heard_ms;       /* milliseconds ago; 0 for this node */
};

/* Other members have other content than this node, and no majority shows yet which is right. */
struct replica_dispute {
    bool open;
    bool served;    /* this node answers out of its own content; else the leader's is another */
    bool last_copy; /* it has applied what the others have lost, and no majority decides */
    uint64_t index; /* where it was found */
    unsigned count;
    uint64_t others[PEERS_MAX]; /* the nodes with other content */
};

struct replica_status {
    uint64_t id, term, leader; /* leader 0: unknown */
    /* "leader", "follower", "candidate", "recovering", "removed", "stopping". */
    const char *state;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    char cluster_name[256];
    uint64_t incarnation;
    bool foreign_keys; /* they are enforced for all clients */
    uint64_t log_first, log_last, log_durable, commit, applied;
    uint64_t segment_bytes;          /* of a new file of the log */
    uint8_t digest[DIGEST_BYTES];    /* of the database at APPLIED */
    uint64_t snapshot_index;         /* compacted up to here */
    uint64_t last_leader_contact_ms; /* ago; on the leader 0; UINT64_MAX: never */
    bool ready;                      /* an entry committed in the current term is applied here */
    const char *behind; /* why committed entries have not been applied for long; NULL: they have. Not READY */
    uint64_t term_changes, leader_changes;
    bool fenced;              /* its database is known to be wrong: serves nothing */
    uint64_t fence_index;     /* where that was found */
    const char *fence_reason; /* "" if it is not */
    struct replica_dispute dispute;
    bool disk_full;                                /* writes are refused here while it leads */
    uint64_t disk_free, disk_needed, disk_ballast; /* bytes; UINT64_MAX free: no limit is known */
    /* While recovering: how many entries of the log are lost, between which indexes (0: none), and the first
     * damage. */
    uint64_t log_lost, log_lost_first, log_lost_last;
    char log_damage[ERROR_TEXT_MAX];
    struct history_mark position;        /* of the last applied entry */
    uint8_t command_version;             /* by which commands are executed (storage/command/batch.h) */
    uint8_t command_version_next;        /* as replica_next_command_version() */
    uint64_t version_waits_for;          /* a member that does not know or use the newest ones; 0: none */
    char sqlite_differs[ERROR_TEXT_MAX]; /* which member has which SQLite; "" if all have the same */
    unsigned voters;                     /* as many as there are to be */
    bool removed;                        /* this node was: it takes no part any more */
    /* "leader not found: ..." while this node, whose directory is new, waits for the other members, or as it
     * lost its disk (consensus_bootstrap()); else "". */
    char waits[ERROR_TEXT_MAX];
    struct {
        bool open;            /* on the leader: a transaction has the turn to write */
        uint64_t ms, waiting; /* for how long; how many writes and transactions wait for it */
    } transaction;
    char reconciler[256]; /* on the leader: what a change that is wanted waits for; "" if nothing */
    struct replica_snapshot_transfer snapshot_transfer;
    uint64_t installs; /* snapshots that became the database since the start */
    bool taking;       /* a snapshot of the database is being taken: */
    uint64_t taken_bytes, taking_bytes;
    unsigned count;
    struct replica_member members[PEERS_MAX];
};

/* For display: it takes some microseconds. A request asks replica_role() or replica_member(). */
void replica_status(struct replica *r, struct replica_status *ret_status);
/* The statements that had conflicts at this node as the leader; borrowed until the next event. Returns how
 * many. */
unsigned replica_conflicts(struct replica *r, const struct conflict **ret_conflicts);
/* The slow statements of this node: as slow_list_copy(), but LAST_NS says how long ago each ended. */
unsigned replica_slow_statements(struct replica *r, struct slow_statement ret_statements[SLOW_LIST_MAX]);
/* What the status says of member ID alone; false if there is none. */
bool replica_member(struct replica *r, uint64_t id, struct replica_member *ret_member);
uint64_t replica_id(const struct replica *r);

/* The part of the status that changes with every event; costs nothing. */
struct replica_role {
    bool leads, fenced, removed;
    bool audits;             /* commands must name their sender (storage/execute/audit.h) */
    uint8_t command_version; /* as in struct replica_status */
    uint64_t term, leader, last, commit, applied;
};
void replica_role(struct replica *r, struct replica_role *ret_role);
/* The rules (storage/command/batch.h) that an entry has which is written now, as far as this node knows. */
uint8_t replica_next_command_version(const struct replica *r);

/* As store_read_tables(); on a reader thread. */
void replica_read_tables(struct replica *r, const uint8_t *command, size_t n,
                         struct touched_tables *ret_tables);
/* As store_touched(). */
bool replica_touched(const struct replica *r, const struct touched_tables *tables, uint64_t index);

/* Calls REACHED once this node has applied INDEX, or with Q_TIMEOUT. For readyz?sync and for tests. */
struct replica_wait {
    uint64_t index, deadline_ms;
    void (*reached)(struct replica_wait *, const struct error *failed);
    struct list link; /* private */
};
void replica_wait(struct replica *r, struct replica_wait *wait);
/* REACHED, which has not come yet, does not come any more. */
static inline void replica_end_wait(struct replica_wait *wait)
{
    list_remove(&wait->link);
}

/* Asks the leader, this node or another, for a change of the members; see changes.h. DONE says that it is
 * decided; it is done when the status says so. */
void replica_change_member(struct replica *r, struct replica_change *change);
/* The I-th of those members that were removed, by id; false beyond the last of them. */
bool replica_removed(struct replica *r, unsigned i, struct member *ret_member);

/* What the operator says about this node's content while it is disputed: that it is RIGHT, so that this node
 * may lead and answer; or that it is wrong, so that it gets that of the others. Q_CONFLICT: it is not
 * disputed, or there is no member to get another one from, or another member leads. */
int replica_judge(struct replica *r, bool right, struct error *e);

/* Reads the whole content of this node's database and compares it with its digest (store_check()). If they
 * differ, all members count anew, which takes as long as reading the tables in question, and nothing is
 * applied meanwhile. CHECK is kept until DONE. Errors, without DONE: Q_BUSY another one is under way;
 * Q_CLOSED this node stops.
 */
int replica_check(struct replica *r, struct replica_check *check, struct error *e);

/* Copies the WAL into the database, and lets log entries go that no member lacks. False: not now, as a
 * snapshot of the database is being taken. */
bool replica_compact(struct replica *r);
bool replica_is_compacting(const struct replica *r);

/* Writes the content of this node's database, as it is now, to a new file: as SQL (storage/transfer/dump.h),
 * or as an SQLite file without unused pages (storage/transfer/vacuum.h). */
struct replica_dump {
    bool vacuum;        /* an SQLite file of all tables */
    const char *path;   /* kept until DONE, as is the next */
    const char *tables; /* as dump_sql(); NULL: all */
    /* FAILED NULL: INDEX and BYTES are there; else there is no file. Comes once, not inside replica_dump().
     * Q_NOT_FOUND: one of TABLES is not there; Q_CONFLICT: there is a file; Q_NO_SPACE: it would take room
     * that writes need; others are this node's. */
    void (*done)(struct replica_dump *, const struct error *failed);
    uint64_t index, bytes;
    /* Private. */
    struct env_work work;
    struct replica *owner;
    struct env_file *file;
    uint64_t spare; /* bytes that stay free */
    struct error error;
};
/* DUMP is kept until DONE. Errors, without DONE: Q_CLOSED this node stops; Q_CONFLICT its database is known
 * to be wrong; Q_NO_LEADER it was removed from the cluster. */
int replica_dump(struct replica *r, struct replica_dump *dump, struct error *e);

/* Takes a snapshot of this node's database, or finds one: see takes.h. TAKE is kept until DONE or
 * replica_forget_take(). Errors, without DONE: Q_CLOSED this node stops; Q_CONFLICT it has none that it could
 * answer for; Q_NOT_FOUND nothing is in it; Q_NO_LEADER this node was removed; Q_NO_SPACE the last snapshot
 * did not fit on its disk, and that was a moment ago. */
int replica_take(struct replica *r, struct replica_take *take, struct error *e);
void replica_forget_take(struct replica_take *take);
/* Lends the database file of this node, for a copy that must not need room on its disk; see file_loan.h. LOAN
 * is kept until replica_return_file(). Errors, without READY: as replica_take(), but Q_NO_SPACE; Q_BUSY a
 * snapshot is being taken, or the file is lent already. */
int replica_lend_file(struct replica *r, struct file_loan *loan, struct error *e);
void replica_return_file(struct replica *r, struct file_loan *loan);
/* Keeps a snapshot for as long again. False: it is gone. */
bool replica_touch_snapshot(struct replica *r, uint64_t index, uint64_t term);
/* Writes the database file of this node anew, once for each RUN (not 0). Call it again until it is done.
 * Errors: Q_BUSY it is under way, or another vacuum is; why it has failed. */
int replica_rewrite(struct replica *r, uint64_t run, struct error *e);
/* As log_wipe() of raft_glue/log/log.h. */
enum log_wipe replica_wipe_log(struct replica *r, uint64_t index);
/* Lets go of all snapshots. False: their files are still being deleted; call it again. */
bool replica_drop_snapshots(struct replica *r);
/* A reader of a snapshot found CHUNK of it (NULL: its manifest) damaged or lost, or cannot read it: the
 * snapshot is dropped, and the next one does not trust what is there. */
struct chunk_name;
void replica_snapshot_damaged(struct replica *r, uint64_t index, uint64_t term,
                              const struct chunk_name *chunk, const struct error *why);
/* The directory that has the manifests and chunks. */
const char *replica_snapshot_dir(const struct replica *r);

/* All counters and histograms of the replica: raft, log, batcher, apply, reads, peers. */
void replica_metrics(struct replica *r, struct metrics *metrics);
/* Between two events: the invariant that is broken, as a static text; NULL: all hold. */
const char *replica_check_state(struct replica *r);

/* ---- short requests to one member, apart from any client's command ---- */

/* The caller embeds it, fills the first part and keeps it until DONE, which comes once, never inside the
 * function that started it. */
struct peer_call {
    uint64_t timeout_ms;
    /* FAILED is NULL on success; borrowed. Q_TIMEOUT, Q_CLOSED, and those of the request. */
    void (*done)(struct peer_call *, const struct error *failed);
    uint64_t elapsed_us; /* from the request to DONE */
    /* Of replica_contact(): gets the member's report, which is empty if it runs the first release. Kept until
     * DONE. NULL: none is asked for. */
    struct buf *report;
    uint64_t report_after; /* events with a higher id are in it; UINT64_MAX: none */

    /* Private. */
    struct rpc_call rpc;
    struct replica *owner;
    uint64_t started_us;
    struct error ended;
};

/* Asks member ID whether it is there. Q_NO_LEADER: it is not connected, or the connection broke. */
void replica_contact(struct replica *r, uint64_t id, struct peer_call *call);
/* Asks the leader, this node or another, to transfer leadership to member TO; 0: to the best one. The change
 * itself comes later: watch the status. Q_NO_LEADER, also when this node was removed; Q_NOT_LEADER (it has
 * just ceased to lead), Q_NOT_FOUND, Q_INVALID; Q_CONFLICT that member does not answer; Q_BUSY a transfer is
 * under way; Q_UNKNOWN the reply was lost. */
void replica_transfer(struct replica *r, uint64_t to, struct peer_call *call);

#endif
