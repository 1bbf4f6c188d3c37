/* consensus: one member of the Raft group, with its log and its durable state. The caller transports its
 * messages and applies its entries. consensus_types.h has struct consensus_config with the callbacks.
 *
 *              consensus_start()           the log is durable, and the members
 *     OPENED --------------------> STARTING ----------------------------------> RUNNING
 *      | ^ |                          |         that it waits for have come        |
 *      +-+ +--------------------------+--------------> FAILED <--------------------+
 *   a damaged log                               anything could not be saved
 *   is repaired
 *
 * Only a RUNNING member has a driver, and takes part in Raft. FAILED is final. That the member was removed,
 * or installs a snapshot, is durable in meta, and so beside the phase.
 *
 * Each event of a RUNNING member (a message, the timer, a new entry, a finished write) takes three steps:
 *   1. The driver gives it to libraft, which says what is to be done.
 *   2. do_work() does that in a safe order: term and vote become durable before any message leaves. The log
 *      is written beside the messages, and the end of that write is a new event.
 *   3. consensus_settle() ends the reads that a majority has confirmed, tells the owner what has changed, and
 *      sets the timer. It repeats while the owner's callbacks cause further events.
 *
 * consensus.c has the phases and the events. The other jobs have their own modules:
 *     member_files        meta and log fit each other and the database
 *     compaction          the log drops entries
 *     log_recovery        a damaged log becomes whole
 *     snapshot_install    another member's snapshot replaces the database
 *     peer_memory         a disk that is an old copy is noticed
 *     voters              which changes of the members and of the leader make sense
 *     bootstrap           a new cluster waits for its members
 *     read_index          a majority confirms the leader for reads
 *
 * Threads: loop only. consensus_open() and a change of term or vote block for small durable writes. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_H

#include "base/metrics.h"
#include "raft_glue/log/log_wipe.h"
#include "raft_glue/member/bootstrap.h"
#include "raft_glue/member/consensus_types.h"
#include "raft_glue/repair/log_repair.h"

struct consensus;
struct driver;

/* Opens meta and log, or creates both in a new directory; a founder writes the first configuration
 * (entry 1, term 1, the same bytes on every member). Finishes an install or a rebuild that a crash has
 * interrupted. Blocking. Errors: Q_MISMATCH (the directory is another node's or another cluster's),
 * Q_CONFLICT (retired), Q_CORRUPT, Q_IO, Q_NO_SPACE, Q_NOMEM, Q_INVALID. */
int consensus_open(const struct consensus_config *config, struct consensus **ret_consensus,
                   struct log_report *ret_report, struct error *e);
/* RECOVERING: the log that was opened is damaged (log.h). The member sends others the entries that it has,
 * but neither votes nor campaigns, because it may have lost entries that it acknowledged. Call, in this
 * order: consensus_recover(); until consensus_repaired(), consensus_add_missing() with the entries that
 * consensus_wanted() names; consensus_adopt(); consensus_start(). */
bool consensus_recovering(const struct consensus *c);
/* Blocking: begins a new log beside the damaged one. Errors: as log_repair_new(). */
int consensus_recover(struct consensus *c, struct error *e);
/* As log_repair_want(), log_repair_add() and log_repair_done(). */
const struct log_want *consensus_wanted(const struct consensus *c);
int consensus_add_missing(struct consensus *c, enum log_proof proof, uint64_t before_term,
                          const struct log_entry *entries, uint32_t n, uint32_t *ret_taken, struct error *e);
/* The last compaction, for a member that has lost the entries that it replaced. Borrowed until the next call.
 * Also while recovering. Errors: Q_NOT_FOUND there is none. */
int consensus_compaction(struct consensus *c, struct consensus_snapshot *ret_snapshot, struct error *e);
/* The same for a sole member that recovers: a compaction at INDEX, which its database has applied. Errors:
 * Q_NOT_FOUND the log has no whole entry INDEX; Q_CONFLICT there are other members, as far as is known; as
 * consensus_snapshot_at(). */
int consensus_compaction_alone(struct consensus *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                               struct error *e);
/* All other members have compacted the missing entries, but the database here has applied them durably, at
 * least up to SNAPSHOT, another member's consensus_compaction(): the log restarts after it. Call
 * consensus_recover() again. Blocking. Errors (nothing done): Q_INVALID it is behind the end of the log;
 * Q_CORRUPT, Q_TOO_BIG (the configuration); and Q_IO, Q_NO_SPACE. */
int consensus_skip(struct consensus *c, const struct consensus_snapshot *snapshot, struct error *e);
bool consensus_repaired(const struct consensus *c);
/* Blocking: the repaired log replaces the damaged one and is opened; it may be damaged, too. RET_GIVEN: how
 * many entries came from other members. */
int consensus_adopt(struct consensus *c, struct log_report *ret_report, uint64_t *ret_given, struct error *e);
/* How many entries of the log are lost. */
uint64_t consensus_lost(const struct consensus *c);
/* Term of an entry from first - 1 to last; 0 when unknown. */
uint64_t consensus_term_at(const struct consensus *c, uint64_t index);
/* As log_linked(). */
bool consensus_linked(const struct consensus *c, uint64_t first, uint64_t last);

/* Starts a member that is not recovering. APPLIED: the last entry in the database.
 * Errors: Q_CORRUPT (the database is behind the beginning of the log, or ahead of its end). A node that was
 * removed starts, too, but takes part in nothing. A sole voter first waits until another node confirms that
 * its disk is not an old copy (consensus_recognise()), or for an election timeout. */
int consensus_start(struct consensus *c, uint64_t applied, uint64_t applied_term, struct error *e);
/* When nothing but consensus_applicable() has changed, ADVANCED is called in place of changed(), under the
 * same rules. NULL, as at first: changed() is called. */
void consensus_watch_applicable(struct consensus *c, void (*advanced)(void *ctx), void *ctx);
void consensus_free(struct consensus *c); /* NULL is fine */

/* What a member with a new directory waits for before it takes part, if it does. */
const struct bootstrap *consensus_bootstrap(const struct consensus *c);
/* Whether this is a founder that has taken part in no election yet. */
bool consensus_is_new(const struct consensus *c);
/* It waits, because the cluster has data, and this node's part of it is lost. */
bool consensus_superseded(const struct consensus *c);

/* Bytes that send() of member FROM was given. Errors: Q_CORRUPT, Q_MISMATCH (not understood; nothing
 * changed). */
int consensus_receive(struct consensus *c, uint64_t from, const uint8_t *bytes, size_t n, struct error *e);

/* Appends an entry as leader: it gets index consensus_last() + 1 and the current term. Q_NOT_LEADER: nothing
 * was done. */
int consensus_submit(struct consensus *c, enum log_entry_type type, const void *p, uint32_t len,
                     struct error *e);
/* Transfers leadership to member TO (0: the most advanced). Errors: Q_NOT_LEADER; Q_NOT_FOUND no such member,
 * or no other voter; Q_INVALID it has no vote, or leads already; Q_BUSY a transfer is under way. */
int consensus_transfer(struct consensus *c, uint64_t to, struct error *e);

enum consensus_role { CONSENSUS_FOLLOWER, CONSENSUS_CANDIDATE, CONSENSUS_LEADER };
enum consensus_role consensus_role(const struct consensus *c);
bool consensus_leads(const struct consensus *c); /* and takes writes: no transfer, fence or lesser claim */
uint64_t consensus_term(const struct consensus *c);
uint64_t consensus_leader(const struct consensus *c); /* 0: unknown */
uint64_t consensus_commit(const struct consensus *c);
/* The higher of that and the leader's last known commit index. This log may lack those entries. */
uint64_t consensus_leader_commit(const struct consensus *c);
uint64_t consensus_applicable(const struct consensus *c); /* committed and durable here */
uint64_t consensus_first(const struct consensus *c);
uint64_t consensus_last(const struct consensus *c);
uint64_t consensus_durable(const struct consensus *c);
uint64_t consensus_compacted_index(const struct consensus *c);
uint32_t consensus_entry_max(const struct consensus *c); /* payload that this node proposes at most */
bool consensus_is_voter(const struct consensus *c, uint64_t id);
/* Leader: durable on member ID up to here. 0 elsewhere. */
uint64_t consensus_match(const struct consensus *c, uint64_t id);
/* Leader: the lowest index known to be durable on every member. 0 elsewhere. */
uint64_t consensus_floor(const struct consensus *c);
const struct meta_state *consensus_meta(const struct consensus *c);

/* An entry that the log holds. The bytes are borrowed until the next call. Errors: Q_NOT_FOUND, Q_CORRUPT,
 * Q_IO. */
int consensus_entry(struct consensus *c, uint64_t index, struct log_entry *ret_entry, struct error *e);
/* Bytes of the segments in use: what a start has to read. */
uint64_t consensus_log_bytes(const struct consensus *c);
/* Compacts the log: the database is durable at INDEX, which must be applicable. The log keeps its entries
 * from KEEP_FROM (at most INDEX + 1) on; a member that lacks older ones needs a snapshot. Does nothing unless
 * INDEX is above the last compacted index. Q_BUSY, and nothing is done: INDEX is 1 or not yet known to be
 * committed (right after a start), a snapshot is being installed, or the node is stopping.
 */
int consensus_compact(struct consensus *c, uint64_t index, uint64_t keep_from, struct error *e);
/* The lowest index from which the log can keep its entries in at most BYTES of segments. The newest segment
 * always stays. */
uint64_t consensus_index_within(const struct consensus *c, uint64_t bytes);

/* SNAPSHOTS. A database may come from another member as a whole: a snapshot at index J, which stands for all
 * entries up to J. Two ways lead there.
 *
 * The snapshot replaces the log, too (consensus_staged()), if no member still has the entries that this node
 * lacks or has lost by damage. That decision is saved in meta before INSTALL (the commit point), and the log
 * restarts after J.
 *
 *      FETCH --> consensus_staged() --> INSTALL --> consensus_installed()
 *                                  \ (not wanted any more)
 *
 * Or the log is fine and only the database is wrong (consensus_rebuild()): then the log has to go on where
 * the snapshot ends, and nothing of it changes.
 *
 *      consensus_rebuild() --> the owner swaps --> consensus_installed()
 *
 * After a crash between the two calls, the next consensus_open() completes the work. */
/* What a snapshot of the database at INDEX, an applied one, has to carry. The configuration is borrowed until
 * the next call. Errors: Q_BUSY there is no core that knows yet; Q_NOT_FOUND the log does not go back to
 * INDEX; Q_TOO_BIG, Q_NOMEM, Q_CORRUPT, Q_IO. */
int consensus_snapshot_at(struct consensus *c, uint64_t index, struct consensus_snapshot *ret_snapshot,
                          struct error *e);
/* The lowest index of a snapshot that consensus_staged() takes now; 0: none is wanted. */
uint64_t consensus_snapshot_wanted(const struct consensus *c);
/* SNAPSHOT is staged: complete, verified and durable. INSTALL follows, at once or when a leader asks for it
 * that is sure to have its entries; or nothing, if it is not needed any more (consensus_snapshot_wanted()
 * says 0). A snapshot that is staged later takes its place. A member that is recovering takes one, too, if it
 * reaches as far as what its log has lost. Errors (nothing done): Q_INVALID it is too old, Q_BUSY one is
 * being installed already, Q_CORRUPT its configuration is not understood, Q_TOO_BIG. */
int consensus_staged(struct consensus *c, const struct consensus_snapshot *snapshot, struct error *e);
/* Blocking: the database is the snapshot of INSTALL or consensus_rebuild(), durably. The fence is lifted.
 * After INSTALL the log begins anew behind it; a member that was recovering is to be started now, or, if it
 * still is recovering, since its log goes on behind the snapshot, consensus_recover() is called again. An
 * error is final. */
int consensus_installed(struct consensus *c, struct error *e);
/* Blocking: SNAPSHOT, which is staged, is to become the database, durably noted. Errors (nothing done):
 * Q_BUSY the log is not durable up to it, or a snapshot is being installed already; Q_CONFLICT the log does
 * not go on behind it (too old, or of another history). */
int consensus_rebuild(struct consensus *c, const struct consensus_snapshot *snapshot, struct error *e);
/* Between the commit point and consensus_installed(). */
bool consensus_installing(const struct consensus *c);

/* MEMBERSHIP. One change at a time, made by the leader. The voters change by one in a step. */
enum consensus_member_role { CONSENSUS_STANDBY, CONSENSUS_VOTER, CONSENSUS_SPARE };
struct consensus_member {
    uint64_t id;
    enum consensus_member_role role;
};
/* The newest configuration, committed or not: at most MAX of its members; returns how many. */
unsigned consensus_members(const struct consensus *c, struct consensus_member *ret_members, unsigned max);
/* Leader: neither a change nor a catch-up is under way, and an entry of the own term is committed. */
bool consensus_settled(const struct consensus *c);
/* Leader: begins the change; it is done when consensus_settled() again and consensus_members() shows it.
 * Errors (nothing done): Q_NOT_LEADER; Q_BUSY (not settled); Q_NOT_FOUND; Q_CONFLICT (it is so already);
 * Q_INVALID (it would leave no voter, or a sole one that is not this leader); Q_TOO_BIG; Q_NOMEM. */
int consensus_change(struct consensus *c, enum consensus_change what, uint64_t id, struct error *e);
/* Leader: measures how fast a member that does not vote catches up. Errors (nothing done): Q_NOT_LEADER,
 * Q_BUSY, Q_NOT_FOUND, Q_INVALID (a voter). */
int consensus_catch_up(struct consensus *c, uint64_t id, struct error *e);
enum consensus_catch_up {
    CONSENSUS_CATCH_UP_NONE,
    CONSENSUS_CATCH_UP_RUNNING,
    CONSENSUS_CATCH_UP_ABORTED, /* too slow */
    CONSENSUS_CATCH_UP_FINISHED,
};
enum consensus_catch_up consensus_catch_up_state(const struct consensus *c, uint64_t id);
/* This node was removed from the cluster: saves that. From now on, also after restarts, it neither votes,
 * campaigns, answers nor follows. */
void consensus_retire_removed(struct consensus *c);
bool consensus_removed(const struct consensus *c);

/* Whether the disk had no room for the log's next segment: entries may wait, not durable, for
 * consensus_retry(). */
bool consensus_lacks_room(const struct consensus *c);
/* There may be room now: call about every second while the log lacks it. */
void consensus_retry(struct consensus *c);
/* As log_wipe(). */
enum log_wipe consensus_wipe(struct consensus *c, uint64_t index);

/* Makes durable that member ID exists as INCARNATION. Q_CONFLICT: it was another incarnation before. */
int consensus_admit(struct consensus *c, uint64_t id, uint64_t incarnation, struct error *e);

/* Member ID was removed for good: what is known of it is dropped, durably, and makes place for others. */
void consensus_forget_member(struct consensus *c, uint64_t id);

/* What members remember of each other (peer_memory.h).
 * RET_OWN: the state of this node; RET_SEEN: what it remembers of ID (incarnation 0: nothing). */
void consensus_describe(struct consensus *c, uint64_t id, struct meta_peer *ret_own,
                        struct meta_peer *ret_seen);
/* Member FROM remembers SEEN of this node. Q_CONFLICT: this disk has not got that far, or led another life
 * meanwhile: it is an old copy. Then this is durable (the directory is not opened any more), and FATAL came.
 */
int consensus_recognise(struct consensus *c, uint64_t from, const struct meta_peer *seen, struct error *e);
/* Member LIFE->id, which was admitted, and had the chance to recognise itself in what is remembered of it,
 * says LIFE of itself. */
void consensus_remember(struct consensus *c, const struct meta_peer *life);
/* The leader says in an entry that is applied now: all its members have the entries up to FLOOR, an applied
 * index, durable. */
void consensus_remember_floor(struct consensus *c, uint64_t floor);
/* What is remembered is saved with whatever else is saved, and here if it has changed: call every few
 * seconds, and when a connection ended. Blocks for two small writes. */
void consensus_save_peer_state(struct consensus *c);

/* Makes durable that this node's database was found wrong at INDEX, and why: from now on, over restarts, it
 * does not campaign and does not count as leading; it goes on voting and keeping the log, which are as good
 * as ever. An older fence stays, but for META_FENCE_LEADER and META_FENCE_HISTORY, unless WHY is the former.
 * META_NO_FENCE lifts it. */
void consensus_fence(struct consensus *c, enum meta_fence why, uint64_t index);
/* Makes durable that reads need a database with the entry INDEX of TERM, or with one of a later term.
 * Consensus only keeps it, in meta. A later entry that was set before stays. */
void consensus_set_min_read(struct consensus *c, uint64_t index, uint64_t term);
/* Whether a node with META_FENCE_LEADER may campaign all the same, until the fence changes. It serves no
 * writes when it leads. */
void consensus_let_campaign(struct consensus *c, bool may);
/* At first CONSENSUS_MAY_LEAD. A fence forbids more. */
void consensus_set_claim(struct consensus *c, enum consensus_claim claim);
/* A leader ceases to lead, in a new term. */
void consensus_step_down(struct consensus *c);

/* Leader: joins the next round of peers. READ is kept until DONE or consensus_forget(). Anywhere else DONE
 * says Q_NOT_LEADER. */
void consensus_read(struct consensus *c, struct consensus_read *read);
/* Leader: whether the commit index serves a linearizable read of member ID, which was in TERM after that read
 * had come. */
bool consensus_read_with(struct consensus *c, uint64_t id, uint64_t term);
/* Leader: member ID waits for INDEX, which is committed. Sends it a heartbeat now, unless it has been told.
 * Calls no callback but send, and may be called from the DONE of a read. */
void consensus_tell_commit(struct consensus *c, uint64_t id, uint64_t index);
/* Gives up waiting; DONE will not be called. */
void consensus_forget(struct consensus_read *read);

/* Between two events: the invariant that is broken, as a static text; NULL: all hold. */
const char *consensus_check_state(const struct consensus *c);
void consensus_metrics(struct consensus *c, struct metrics *metrics);

/* For tests that look inside. Borrowed until the next event. The driver is NULL before the member runs. */
struct log *consensus_log(const struct consensus *c);
const struct driver *consensus_driver(const struct consensus *c);

#endif
