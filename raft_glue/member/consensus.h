/* consensus: one member of the Raft group, with its log and its durable state. The caller transports its
 * messages and applies its entries. consensus_types.h has struct consensus_config with the callbacks, and
 * struct consensus_status.
 *
 *              consensus_start()           the log is durable, and the members
 *     OPENED --------------------> STARTING ----------------------------------> RUNNING
 *      | ^ |                          |         that it waits for have come        |
 *      +-+ +--------------------------+--------------> FAILED <--------------------+
 *   a damaged log                               anything could not be saved
 *   is repaired
 *
 * Only a RUNNING member has a driver, and takes part in Raft. FAILED is final. A removal and a snapshot
 * install are stored in meta, and are independent of the phase.
 *
 * Each event of a RUNNING member (a message, the timer, a new entry, a finished write) takes three steps:
 *   1. The driver passes it to libraft, and returns the work to be done.
 *   2. do_work() does that work in a safe order: term and vote become durable before any message is sent. The
 *      log is written while the messages are sent, and the end of that write is a new event.
 *   3. consensus_settle() completes the reads that a majority has confirmed, notifies the owner of changes,
 *      and sets the timer. It repeats while the owner's callbacks cause further events.
 *
 * This module has the phases, and the events that reach the driver. The other roles are parts of the member,
 * each with its own module: see struct consensus_parts.
 *
 * Threads: loop only. consensus_open() and a change of term or vote block for small durable writes. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_H

#include "raft_glue/member/admission.h"
#include "raft_glue/member/compaction.h"
#include "raft_glue/member/leader_reads.h"
#include "raft_glue/member/log_recovery.h"

struct consensus;

struct consensus_parts {
    struct member_files *files;    /* meta and log, and the records of other members (peer_memory.h) */
    struct admission *admission;   /* keeps a new or copied directory from voting too early */
    struct log_recovery *recovery; /* repairs a damaged log */
    struct compaction *compaction; /* describes snapshots for other members */
    struct leader_reads *reads;    /* confirms the leader for linearizable reads */
    const struct driver *driver;   /* for the oracles of tests; NULL before the member runs */
};

/* Opens meta and log, or creates both in a new directory; a founder writes the first configuration
 * (entry 1, term 1, the same bytes on every member). Finishes an install or a rebuild that a crash has
 * interrupted. Blocking. Errors: Q_MISMATCH (the directory is another node's or another cluster's),
 * Q_CONFLICT (retired), Q_CORRUPT, Q_IO, Q_NO_SPACE, Q_NOMEM, Q_INVALID. */
[[nodiscard]] int consensus_open(const struct consensus_config *config, struct consensus **ret_consensus,
                                 struct log_report *ret_report, struct error *e);
/* Starts a member that is not recovering (log_recovery.h). APPLIED: the last entry in the database.
 * Errors: Q_CORRUPT (the database is behind the beginning of the log, or ahead of its end). A node that was
 * removed starts, too, but takes part in nothing. The member may first wait for others (admission.h). */
[[nodiscard]] int consensus_start(struct consensus *c, uint64_t applied, uint64_t applied_term,
                                  struct error *e);
void consensus_free(struct consensus *c); /* accepts NULL */

/* Both are borrowed until consensus_free(), and always current. */
const struct consensus_status *consensus_status(const struct consensus *c);
const struct consensus_parts *consensus_parts(const struct consensus *c);

/* Handles the BYTES that member FROM passed to its send(). Errors: Q_CORRUPT, Q_MISMATCH (the message is
 * invalid; nothing changed). */
[[nodiscard]] int consensus_receive(struct consensus *c, uint64_t from, const uint8_t *bytes, size_t n,
                                    struct error *e);
/* Reports that a part of a message of any kind has arrived from member FROM: see driver_arriving(). It
 * confirms no read. */
void consensus_arriving(struct consensus *c, uint64_t from);

/* Appends an entry as leader: it gets index log_last() + 1 and the current term. Q_NOT_LEADER: nothing
 * was done. */
[[nodiscard]] int consensus_submit(struct consensus *c, enum log_entry_type type, const void *p, uint32_t len,
                                   struct error *e);
/* On the leader: member ID waits for INDEX, which is committed. Sends it a heartbeat now, unless it was
 * already sent that commit index. Calls no callback but send(), and may be called from the DONE of a read. */
void consensus_send_commit(struct consensus *c, uint64_t id, uint64_t index);
/* Transfers leadership to member TO (0: the most advanced). Errors: Q_NOT_LEADER; Q_NOT_FOUND no such member,
 * or no other voter; Q_INVALID it has no vote, or leads already; Q_BUSY a transfer is under way. */
[[nodiscard]] int consensus_transfer(struct consensus *c, uint64_t to, struct error *e);
/* If this node leads, it becomes a follower in a new term. */
void consensus_step_down(struct consensus *c);

/* Compacts the log: the database is durable at INDEX, which must be applicable. The log keeps its entries
 * from KEEP_FROM (at most INDEX + 1) on; a member that lacks older ones needs a snapshot. Does nothing unless
 * INDEX is above the last compacted index. Q_BUSY, and nothing is done: INDEX is 1 or not yet known to be
 * committed (right after a start), a snapshot is being installed, or the node is stopping.
 */
[[nodiscard]] int consensus_compact(struct consensus *c, uint64_t index, uint64_t keep_from, struct error *e);

/* SNAPSHOTS. A whole database may come from another member: a snapshot at index J, which replaces all entries
 * up to J. There are two cases.
 *
 * The snapshot replaces the log, too (consensus_staged()), if no member still has the entries that this node
 * lacks or has lost by damage. That decision is saved in meta before INSTALL (the commit point), and the log
 * restarts after J.
 *
 *      FETCH --> consensus_staged() --> INSTALL --> consensus_installed()
 *                                  \ (not wanted any more)
 *
 * If the log is intact and only the database is wrong (consensus_rebuild()), the log must continue where the
 * snapshot ends, and stays unchanged.
 *
 *      consensus_rebuild() --> the owner swaps --> consensus_installed()
 *
 * After a crash between the two calls, the next consensus_open() completes the work. */
/* The lowest index of a snapshot that consensus_staged() accepts now; 0: none is wanted. */
uint64_t consensus_snapshot_wanted(const struct consensus *c);
/* Reports that SNAPSHOT is staged: complete, verified and durable. INSTALL follows, at once or when a leader
 * that is certain to have its entries requests it. Nothing follows if the snapshot is no longer needed
 * (consensus_snapshot_wanted() returns 0). A snapshot that is staged later replaces this one. A recovering
 * member also accepts a snapshot if it covers the lost entries. Errors (nothing done): Q_INVALID it is too
 * old, Q_BUSY another one is being installed, Q_CORRUPT its configuration is invalid, Q_TOO_BIG. */
[[nodiscard]] int consensus_staged(struct consensus *c, const struct consensus_snapshot *snapshot,
                                   struct error *e);
/* Blocking: reports that the snapshot of INSTALL or consensus_rebuild() has durably replaced the database.
 * Lifts the fence. After INSTALL the log restarts after the snapshot. If the member was recovering, call
 * consensus_start() now; if it is still recovering, because its log continues after the snapshot, call
 * log_recovery_begin() again. An error is final. */
[[nodiscard]] int consensus_installed(struct consensus *c, struct error *e);
/* Blocking: records durably that the staged SNAPSHOT will replace the database. Errors (nothing done): Q_BUSY
 * the log is not durable up to it, or a snapshot is already being installed; Q_CONFLICT the log does not
 * continue it (it is too old, or of another history). */
[[nodiscard]] int consensus_rebuild(struct consensus *c, const struct consensus_snapshot *snapshot,
                                    struct error *e);

/* MEMBERSHIP. The leader makes one change at a time. A change adds or removes at most one voter. */
enum consensus_member_role { CONSENSUS_STANDBY, CONSENSUS_VOTER, CONSENSUS_SPARE };
struct consensus_member {
    uint64_t id;
    enum consensus_member_role role;
};
/* The newest configuration, committed or not: at most MAX of its members; returns how many. */
unsigned consensus_members(const struct consensus *c, struct consensus_member *ret_members, unsigned max);
bool consensus_is_voter(const struct consensus *c, uint64_t id);
/* The number of its voters other than this member. */
unsigned consensus_other_voters(const struct consensus *c);
/* On the leader: begins the change. It is done when the status is settled again and consensus_members()
 * shows it. Errors (nothing done): Q_NOT_LEADER; Q_BUSY (not settled); Q_NOT_FOUND; Q_CONFLICT (nothing would
 * change); Q_INVALID (it would leave no voter, or a sole one that is not this leader); Q_TOO_BIG; Q_NOMEM. */
[[nodiscard]] int consensus_change(struct consensus *c, enum consensus_change what, uint64_t id,
                                   struct error *e);
/* Leader: measures how fast a member that does not vote catches up. Errors (nothing done): Q_NOT_LEADER,
 * Q_BUSY, Q_NOT_FOUND, Q_INVALID (a voter). */
[[nodiscard]] int consensus_catch_up(struct consensus *c, uint64_t id, struct error *e);
struct consensus_progress {
    uint64_t match; /* the highest index known to be durable on the member */
    enum consensus_catch_up {
        CONSENSUS_CATCH_UP_NONE,
        CONSENSUS_CATCH_UP_RUNNING,
        CONSENSUS_CATCH_UP_ABORTED, /* too slow */
        CONSENSUS_CATCH_UP_FINISHED,
    } catch_up;
};
/* On the leader: the progress of member ID. Zeros on other nodes. */
struct consensus_progress consensus_progress(const struct consensus *c, uint64_t id);
/* On the leader: the highest index known to be durable on every member. 0 on other nodes. */
uint64_t consensus_floor(const struct consensus *c);
/* Records that all members have the entries up to FLOOR durably. FLOOR is an applied index, and comes from
 * the header of an entry that was just applied. */
void consensus_remember_floor(struct consensus *c, uint64_t floor);
/* Blocking: gives the new ID to a member that waits for the bootstrap (bootstrap.h). It then takes part as
 * one that has joined. An error is final. */
[[nodiscard]] int consensus_rename(struct consensus *c, uint64_t id, struct error *e);
/* Records durably that this node was removed from the cluster. From now on, also after restarts, it neither
 * votes, campaigns, answers nor follows. */
void consensus_retire_removed(struct consensus *c);

/* Records durably that this node's database was found wrong at INDEX, and why. From now on, also after
 * restarts, the node does not campaign and does not count as leading. It still votes and keeps the log, which
 * are unaffected. An older fence stays, with two exceptions: any other reason replaces META_FENCE_LEADER, and
 * any other but META_FENCE_LEADER replaces META_FENCE_HISTORY. META_NO_FENCE lifts the fence. */
void consensus_fence(struct consensus *c, enum meta_fence why, uint64_t index);
/* Sets whether a node with a fence may still campaign, until the fence changes. It serves no writes when it
 * leads. */
void consensus_let_campaign(struct consensus *c, bool may);
/* The default is CONSENSUS_MAY_LEAD. A fence restricts the node further. */
void consensus_set_claim(struct consensus *c, enum consensus_claim claim);

/* Returns a static text that names a broken invariant, or NULL if all hold. Call it between two events. */
const char *consensus_check_state(const struct consensus *c);
void consensus_metrics(struct consensus *c, struct metrics *metrics);

#endif
