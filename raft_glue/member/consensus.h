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
 * consensus.c has the phases and the events. The other jobs have their own modules:
 *     member_files        keeps meta, log and database consistent
 *     compaction          drops old entries from the log
 *     log_recovery        repairs a damaged log
 *     snapshot_install    replaces the database with another member's snapshot
 *     peer_memory         detects a disk that is an old copy
 *     copy_check          keeps a copied directory from voting until it lacks nothing
 *     voters              validates changes of the members and of the leader
 *     bootstrap           makes a new cluster wait for its members
 *     read_index          confirms the leader with a majority, for reads
 *     read_lease          saves those rounds for a time
 *     vote_delay          waits out the lease of an earlier leader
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
[[nodiscard]] int consensus_open(const struct consensus_config *config, struct consensus **ret_consensus,
                                 struct log_report *ret_report, struct error *e);
/* True if the log that was opened is damaged (log.h). The member sends its entries to other members, but
 * neither votes nor campaigns, because it may have lost entries that it acknowledged. Call, in this order:
 * consensus_recover(); until consensus_repaired(), consensus_add_missing() with the entries that
 * consensus_wanted() names; consensus_finish_repair(); consensus_start(). */
bool consensus_recovering(const struct consensus *c);
/* Blocking: begins a new log beside the damaged one. Errors: as log_repair_new(). */
[[nodiscard]] int consensus_recover(struct consensus *c, struct error *e);
/* As log_repair_want(), log_repair_add() and log_repair_done(). */
const struct log_want *consensus_wanted(const struct consensus *c);
[[nodiscard]] int consensus_add_missing(struct consensus *c, enum log_proof proof, uint64_t before_term,
                                        const struct log_entry *entries, uint32_t n, uint32_t *ret_taken,
                                        struct error *e);
/* Describes the last compaction, for a member that has lost the entries that it replaced. The result is
 * borrowed until the next call. Also works while recovering. Errors: Q_NOT_FOUND there is none. */
[[nodiscard]] int consensus_compaction(struct consensus *c, struct consensus_snapshot *ret_snapshot,
                                       struct error *e);
/* For a sole member that is recovering: describes a compaction at INDEX, which its database has applied.
 * Errors: Q_NOT_FOUND the log has no intact entry INDEX; Q_CONFLICT the last known configuration has other
 * members; as consensus_snapshot_at(). */
[[nodiscard]] int consensus_compaction_alone(struct consensus *c, uint64_t index,
                                             struct consensus_snapshot *ret_snapshot, struct error *e);
/* Restarts the log after SNAPSHOT, which is another member's consensus_compaction(). Use it if all other
 * members have compacted the missing entries, but this database has durably applied them, at least up to
 * SNAPSHOT. Call consensus_recover() again afterwards. Blocking. Errors (nothing done): Q_INVALID SNAPSHOT is
 * after the end of the log, or not after the last compaction; Q_CORRUPT, Q_TOO_BIG (the configuration); and
 * Q_IO, Q_NO_SPACE. */
[[nodiscard]] int consensus_skip(struct consensus *c, const struct consensus_snapshot *snapshot,
                                 struct error *e);
bool consensus_repaired(const struct consensus *c);
/* Blocking: replaces the damaged log with the repaired one, and opens it; it may be damaged too. Requires
 * consensus_repaired(). RET_GIVEN is the number of entries that came from other members. */
[[nodiscard]] int consensus_finish_repair(struct consensus *c, struct log_report *ret_report,
                                          uint64_t *ret_given, struct error *e);
/* How many entries of the log are lost. */
uint64_t consensus_lost(const struct consensus *c);
/* Term of an entry from first - 1 to last; 0 when unknown. */
uint64_t consensus_term_at(const struct consensus *c, uint64_t index);
/* As log_linked(). */
bool consensus_linked(const struct consensus *c, uint64_t first, uint64_t last);

/* Starts a member that is not recovering. APPLIED: the last entry in the database.
 * Errors: Q_CORRUPT (the database is behind the beginning of the log, or ahead of its end). A node that was
 * removed starts, too, but takes part in nothing. A sole voter first waits until another node confirms that
 * its disk is not an old copy (consensus_check_own_disk()), or for an election timeout. */
[[nodiscard]] int consensus_start(struct consensus *c, uint64_t applied, uint64_t applied_term,
                                  struct error *e);
/* If only consensus_applicable() has changed, ADVANCED is called instead of changed(), under the same rules.
 * With NULL, the default, changed() is called. */
void consensus_watch_applicable(struct consensus *c, void (*advanced)(void *ctx), void *ctx);
void consensus_free(struct consensus *c); /* accepts NULL */

/* The state of a member with a new directory that waits for the other members. */
const struct bootstrap *consensus_bootstrap(const struct consensus *c);
/* True if this node is a founder that has taken part in no election yet. */
bool consensus_is_new(const struct consensus *c);
/* True if this node waits because the cluster has data, and this node's copy is lost. */
bool consensus_superseded(const struct consensus *c);

/* Handles the BYTES that member FROM passed to its send(). Errors: Q_CORRUPT, Q_MISMATCH (the message is
 * invalid; nothing changed). */
[[nodiscard]] int consensus_receive(struct consensus *c, uint64_t from, const uint8_t *bytes, size_t n,
                                    struct error *e);

/* Appends an entry as leader: it gets index consensus_last() + 1 and the current term. Q_NOT_LEADER: nothing
 * was done. */
[[nodiscard]] int consensus_submit(struct consensus *c, enum log_entry_type type, const void *p, uint32_t len,
                                   struct error *e);
/* Transfers leadership to member TO (0: the most advanced). Errors: Q_NOT_LEADER; Q_NOT_FOUND no such member,
 * or no other voter; Q_INVALID it has no vote, or leads already; Q_BUSY a transfer is under way. */
[[nodiscard]] int consensus_transfer(struct consensus *c, uint64_t to, struct error *e);

enum consensus_role { CONSENSUS_FOLLOWER, CONSENSUS_CANDIDATE, CONSENSUS_LEADER };
enum consensus_role consensus_role(const struct consensus *c);
/* True if this node leads and accepts writes: no transfer or fence, and CONSENSUS_MAY_LEAD. */
bool consensus_leads(const struct consensus *c);
uint64_t consensus_term(const struct consensus *c);
uint64_t consensus_leader(const struct consensus *c); /* 0: unknown */
uint64_t consensus_commit(const struct consensus *c);
/* The higher of consensus_commit() and the leader's last known commit index. This log may lack those
 * entries. */
uint64_t consensus_leader_commit(const struct consensus *c);
/* The time since a leader has reported that index; 0 on the leader. */
uint64_t consensus_leader_commit_age_ms(const struct consensus *c);
uint64_t consensus_applicable(const struct consensus *c); /* committed and durable here */
uint64_t consensus_first(const struct consensus *c);
uint64_t consensus_last(const struct consensus *c);
uint64_t consensus_durable(const struct consensus *c);
uint64_t consensus_compacted_index(const struct consensus *c);
uint32_t consensus_entry_max(const struct consensus *c); /* the largest payload that it proposes */
bool consensus_is_voter(const struct consensus *c, uint64_t id);
/* On the leader: the highest index known to be durable on member ID. 0 on other nodes. */
uint64_t consensus_match(const struct consensus *c, uint64_t id);
/* On the leader: the highest index known to be durable on every member. 0 on other nodes. */
uint64_t consensus_floor(const struct consensus *c);
const struct meta_state *consensus_meta(const struct consensus *c);

/* An entry that the log holds. The bytes are borrowed until the next call. Errors: Q_NOT_FOUND, Q_CORRUPT,
 * Q_IO. */
[[nodiscard]] int consensus_entry(struct consensus *c, uint64_t index, struct log_entry *ret_entry,
                                  struct error *e);
/* The size of the segments in use, all of which a start reads. */
uint64_t consensus_log_bytes(const struct consensus *c);
/* Compacts the log: the database is durable at INDEX, which must be applicable. The log keeps its entries
 * from KEEP_FROM (at most INDEX + 1) on; a member that lacks older ones needs a snapshot. Does nothing unless
 * INDEX is above the last compacted index. Q_BUSY, and nothing is done: INDEX is 1 or not yet known to be
 * committed (right after a start), a snapshot is being installed, or the node is stopping.
 */
[[nodiscard]] int consensus_compact(struct consensus *c, uint64_t index, uint64_t keep_from, struct error *e);
/* The lowest index from which the log can keep its entries in at most BYTES of segments. The newest segment
 * always stays. */
uint64_t consensus_index_within(const struct consensus *c, uint64_t bytes);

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
/* Describes a snapshot of the database at INDEX, which is applied. The configuration is borrowed until the
 * next call. Errors: Q_BUSY INDEX is not known to be committed yet; Q_NOT_FOUND the log does not go back to
 * INDEX; Q_TOO_BIG, Q_NOMEM, Q_CORRUPT, Q_IO. */
[[nodiscard]] int consensus_snapshot_at(struct consensus *c, uint64_t index,
                                        struct consensus_snapshot *ret_snapshot, struct error *e);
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
 * consensus_recover() again. An error is final. */
[[nodiscard]] int consensus_installed(struct consensus *c, struct error *e);
/* Blocking: records durably that the staged SNAPSHOT will replace the database. Errors (nothing done): Q_BUSY
 * the log is not durable up to it, or a snapshot is already being installed; Q_CONFLICT the log does not
 * continue it (it is too old, or of another history). */
[[nodiscard]] int consensus_rebuild(struct consensus *c, const struct consensus_snapshot *snapshot,
                                    struct error *e);
/* True between the commit point and consensus_installed(). */
bool consensus_installing(const struct consensus *c);

/* MEMBERSHIP. The leader makes one change at a time. A change adds or removes at most one voter. */
enum consensus_member_role { CONSENSUS_STANDBY, CONSENSUS_VOTER, CONSENSUS_SPARE };
struct consensus_member {
    uint64_t id;
    enum consensus_member_role role;
};
/* The newest configuration, committed or not: at most MAX of its members; returns how many. */
unsigned consensus_members(const struct consensus *c, struct consensus_member *ret_members, unsigned max);
/* True if this node leads, an entry of its term is committed, and no change or catch-up is in progress. */
bool consensus_settled(const struct consensus *c);
/* On the leader: begins the change. It is done when consensus_settled() is true again and consensus_members()
 * shows it. Errors (nothing done): Q_NOT_LEADER; Q_BUSY (not settled); Q_NOT_FOUND; Q_CONFLICT (nothing would
 * change); Q_INVALID (it would leave no voter, or a sole one that is not this leader); Q_TOO_BIG; Q_NOMEM. */
[[nodiscard]] int consensus_change(struct consensus *c, enum consensus_change what, uint64_t id,
                                   struct error *e);
/* Leader: measures how fast a member that does not vote catches up. Errors (nothing done): Q_NOT_LEADER,
 * Q_BUSY, Q_NOT_FOUND, Q_INVALID (a voter). */
[[nodiscard]] int consensus_catch_up(struct consensus *c, uint64_t id, struct error *e);
enum consensus_catch_up {
    CONSENSUS_CATCH_UP_NONE,
    CONSENSUS_CATCH_UP_RUNNING,
    CONSENSUS_CATCH_UP_ABORTED, /* too slow */
    CONSENSUS_CATCH_UP_FINISHED,
};
enum consensus_catch_up consensus_catch_up_state(const struct consensus *c, uint64_t id);
/* Records durably that this node was removed from the cluster. From now on, also after restarts, it neither
 * votes, campaigns, answers nor follows. */
void consensus_retire_removed(struct consensus *c);
bool consensus_removed(const struct consensus *c);

/* True if the disk had no space for the log's next segment. Entries may then stay in memory until
 * consensus_retry() succeeds. */
bool consensus_lacks_room(const struct consensus *c);
/* Tries again to create a segment. Call it about every second while consensus_lacks_room(). */
void consensus_retry(struct consensus *c);
/* As log_renew_segments(). */
void consensus_renew_segments(struct consensus *c);
/* As log_wipe(). */
enum log_wipe consensus_wipe(struct consensus *c, uint64_t index);

/* Records durably that member ID exists as INCARNATION. Q_CONFLICT: it had another incarnation before. */
[[nodiscard]] int consensus_admit(struct consensus *c, uint64_t id, uint64_t incarnation, struct error *e);

/* Durably drops the record of member ID, which was removed for good. That frees a slot for another member. */
void consensus_forget_member(struct consensus *c, uint64_t id);

/* The records that members keep of each other (peer_memory.h). RET_OWN is the state of this node; RET_SEEN is
 * its record of ID (incarnation 0: none). */
void consensus_describe(struct consensus *c, uint64_t id, struct meta_peer *ret_own,
                        struct meta_peer *ret_seen);
/* Checks this disk against SEEN, member FROM's record of this node. Q_CONFLICT: the disk is behind that
 * record, or has diverged from it, so it is an old copy. That is then saved (the directory is never opened
 * again), and FATAL has been called. The same holds for META_SECOND_PROCESS, but a node that knows a leader
 * only refuses FROM. */
[[nodiscard]] int consensus_check_own_disk(struct consensus *c, uint64_t from, const struct meta_peer *seen,
                                           struct error *e);
/* Records LIFE, the state that member LIFE->id reports of itself. That member must have been admitted, and
 * have had the chance to check its disk against this node's record. */
void consensus_record_peer(struct consensus *c, const struct meta_peer *life);
/* Records that all members have the entries up to FLOOR durably. FLOOR is an applied index, and comes from
 * the header of an entry that was just applied. */
void consensus_remember_floor(struct consensus *c, uint64_t floor);
/* Saves the records of the other members if they have changed; every other save of meta includes them too.
 * Call it every few seconds, and when a connection has ended. Blocks for two small writes. */
void consensus_save_peer_state(struct consensus *c);

/* Records durably that this node's database was found wrong at INDEX, and why. From now on, also after
 * restarts, the node does not campaign and does not count as leading. It still votes and keeps the log, which
 * are unaffected. An older fence stays, with two exceptions: any other reason replaces META_FENCE_LEADER, and
 * any other but META_FENCE_LEADER replaces META_FENCE_HISTORY. META_NO_FENCE lifts the fence. */
void consensus_fence(struct consensus *c, enum meta_fence why, uint64_t index);
/* Records durably that reads need a database with the entry INDEX of TERM, or with one of a later term. This
 * module only stores the value in meta. Does nothing if a later entry is already set. */
void consensus_set_min_read(struct consensus *c, uint64_t index, uint64_t term);
/* Records durably whether a recount has replaced the digest of rows that may be wrong. This module only
 * stores the value in meta, and clears it when a snapshot replaces the database. */
void consensus_set_miscounted(struct consensus *c, bool miscounted);
/* Sets whether a node with a fence may still campaign, until the fence changes. It serves no writes when it
 * leads. */
void consensus_let_campaign(struct consensus *c, bool may);
/* The default is CONSENSUS_MAY_LEAD. A fence restricts the node further. */
void consensus_set_claim(struct consensus *c, enum consensus_claim claim);
/* If this node leads, it becomes a follower in a new term. */
void consensus_step_down(struct consensus *c);

/* READS. The leader confirms its term in numbered rounds (read_index.h). */
/* On the leader: adds READ to the next round. READ is kept until DONE or consensus_cancel_read().
 * On other nodes DONE gets Q_NOT_LEADER. */
void consensus_read(struct consensus *c, struct consensus_read *read);
/* The first round that begins after this call, and the newest round that is confirmed. */
uint64_t consensus_next_round(const struct consensus *c);
uint64_t consensus_confirmed_round(const struct consensus *c);
/* On the leader: begins ROUND, a result of consensus_next_round(), unless it has begun. */
void consensus_want_round(struct consensus *c, uint64_t round);
/* CONFIRMED is called when rounds up to a wanted one are confirmed, never inside consensus_want_round(). */
void consensus_watch_rounds(struct consensus *c, void (*confirmed)(void *ctx), void *ctx);
/* On the leader: true if the commit index serves a linearizable read of member ID without a round. TERM is
 * the term of that member after the read arrived there. */
bool consensus_read_with(struct consensus *c, uint64_t id, uint64_t term);
/* On the leader: allows read leases of LENGTH_MS in the current term; 0 allows none. The caller guarantees
 * that logged_lease_ms() of each later candidate returns at least that length. */
void consensus_allow_lease(struct consensus *c, uint64_t length_ms);
/* True if this node holds a read lease now, so that its commit index serves a linearizable read that has
 * arrived. The call also keeps the renewals going. */
bool consensus_read_by_lease(struct consensus *c);
/* For tests: the same without any effect. */
bool consensus_holds_lease(const struct consensus *c);
/* On the leader: member ID waits for INDEX, which is committed. Sends it a heartbeat now, unless it was
 * already sent that commit index. Calls no callback but send(), and may be called from the DONE of a read. */
void consensus_send_commit(struct consensus *c, uint64_t id, uint64_t index);
/* Cancels READ; its DONE is not called. */
void consensus_cancel_read(struct consensus_read *read);

/* Returns a static text that names a broken invariant, or NULL if all hold. Call it between two events. */
const char *consensus_check_state(const struct consensus *c);
void consensus_metrics(struct consensus *c, struct metrics *metrics);

/* For tests that look inside. Borrowed until the next event. The driver is NULL before the member runs. */
struct log *consensus_log(const struct consensus *c);
const struct driver *consensus_driver(const struct consensus *c);

#endif
