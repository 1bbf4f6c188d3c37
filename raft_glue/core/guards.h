/* guards: workarounds for the bugs of libraft 0.22.1. Each guard works around one bug from outside, has one
 * bit in enum driver_guard, and has a test in tests/unit/raft_glue/ that fails without it. File names in
 * parentheses are in libraft's src/. Guards make decisions and rewrite messages; they neither send nor store.
 * They read public fields of struct raft; guard_vote_*() and guard_prevote() also write some. Checks in
 * driver.c avoid further bugs. */
#ifndef QUORATE_RAFT_GLUE_CORE_GUARDS_H
#define QUORATE_RAFT_GLUE_CORE_GUARDS_H

#include <raft.h>

#include "raft_glue/log/log.h"

#if RAFT_VERSION_NUMBER != 2201
#error "the guards close the bugs of one version of libraft: audit the new one first"
#endif

enum { DRIVER_GUARDS = 20 };

enum driver_guard {
    /* Cut AppendEntries around each configuration entry: guard_split(). */
    GUARD_SPLIT = 1 << 0,
    /* Drop AppendEntries and InstallSnapshot of the current term while leading. libraft has only an assert
     * against a second leader of its term, and would write follower state over its leader state (they share a
     * union). */
    GUARD_SAMETERM = 1 << 1,
    /* Drop vote results unless candidate. libraft reads the candidate's part of the union before it checks
     * that it is a candidate (recv_request_vote_result.c), and may take a term from a late pre-vote. */
    GUARD_VOTERES = 1 << 2,
    /* Start a sole voter in a new term. libraft makes it leader of its old term without a vote (raft.c:
     * maybeSelfElect), so after a restart it would reuse (index, term) pairs. */
    GUARD_BUMP = 1 << 3,
    /* Append an entry of a new leader's term. libraft does so only if it sees uncommitted entries, and never
     * as sole voter. Without that entry the leader can neither commit its log nor know that it is
     * committed. */
    GUARD_BARRIER = 1 << 4,
    /* No configuration change before an entry of the leader's own term is committed: the known bug of
     * single-server changes (Ongaro, raft-dev, July 2015). */
    GUARD_CHGTERM = 1 << 5,
    /* Hold an InstallSnapshot back until its snapshot is staged. While libraft installs, it grants no votes
     * and does not answer. A fetch takes minutes; the switch to a staged snapshot is short. */
    GUARD_HOLD = 1 << 6,
    /* Apply only entries that are durable here. libraft's commit index may be higher. */
    GUARD_APPLYDUR = 1 << 7,
    /* Drop InstallSnapshot during an install. libraft leaks such a message. */
    GUARD_DUPSNAP = 1 << 8,
    /* Report a configuration entry to libraft as soon as it is committed, even if it is not durable here yet.
     * A second configuration that arrives before that report would hide the first for ever, and a rollback
     * would go too far back. */
    GUARD_CFGEARLY = 1 << 9,
    /* Refuse a configuration whose only voter is not this leader. That voter would lead the current term at
     * once, without an election, and the term would have two leaders. */
    GUARD_SOLE = 1 << 10,
    /* Vote regardless of this node's role in its configuration: guard_vote_begin(), guard_vote_expired(). */
    GUARD_VOTE = 1 << 11,
    /* Neutralise stale AppendEntries rejections: guard_stalerej(). */
    GUARD_STALEREJ = 1 << 12,
    /* Put this node's term into a denied pre-vote. libraft echoes the candidate's term, so a candidate with
     * the longest log never learns that its term is too low, and the cluster never gets a leader. */
    GUARD_PVTERM = 1 << 13,
    /* Answer AppendEntries and InstallSnapshot of an old term with contact_result(), and do not pass them to
     * libraft. Otherwise:
     * 1. libraft's answer has an uninitialised last_log_index (recv_append_entries.c,
     *    recv_install_snapshot.c).
     * 2. The sender now leads the new term, and takes that index for an acknowledgement.
     * 3. It commits entries that no majority has, and a later leader lacks them. */
    GUARD_STALETERM = 1 << 14,
    /* Strip committed entries from AppendEntries: guard_oldae(). */
    GUARD_OLDAE = 1 << 15,
    /* Send a configuration entry only when it is durable here. If the followers have it and the leader loses
     * it in a crash, a follower may wait for the votes of servers that do not know that follower. */
    GUARD_CHGDUR = 1 << 16,
    /* Pass libraft an empty AppendEntries of the same leader instead of an InstallSnapshot that is held or
     * dropped. A leader that waits for an install sends nothing else, and steps down if it gets no
     * answers. */
    GUARD_ISHB = 1 << 17,
    /* Answer an AppendEntries with contact_result() while earlier entries are not durable. libraft answers a
     * message with new entries only when they are durable, so a stalled disk looks like a dead follower. */
    GUARD_CONTACT = 1 << 18,
    /* Begin each further election of a candidate with a pre-vote: guard_prevote(). */
    GUARD_PREVOTE = 1 << 19,
    GUARD_ALL = (1 << DRIVER_GUARDS) - 1
};

struct guards {
    unsigned on;                  /* enum driver_guard; only tests switch some off */
    uint64_t hits[DRIVER_GUARDS]; /* how often each has made a difference, by bit number */
};

void guards_init(struct guards *g, unsigned on);
/* True if GUARD is on and CONDITION holds; counts that as a hit. CONDITION is the case that needs the
 * guard. */
bool guard_acts(struct guards *g, enum driver_guard guard, bool condition);

/* Returns how many entries, from number FROM on, may be passed to libraft at once. libraft records a
 * configuration under the index of the first new entry of its message (replication.c:
 * membershipUncommittedChange(r, index, ...)), so each configuration is passed alone. If the message begins
 * with a configuration (FIRST: no part was passed yet), this returns 0 for an empty first part, whose commit
 * index may commit the previous configuration. Otherwise libraft never sees that one as committed: no further
 * change is possible, and a rollback is skipped. */
unsigned guard_split(struct guards *g, const struct raft_append_entries *ae, unsigned from, bool first);

/* Call these around RECEIVE(RequestVote): they make libraft see this node as a voter. This node's
 * configuration may be older than the candidate's, and the candidate decides which servers vote (Ongaro's
 * dissertation, 4.1). Otherwise, if the leader dies before a promoted server learns of its promotion, the
 * cluster never gets a leader. */
struct guard_ballot {
    struct raft_configuration kept;
    struct raft_server self;
    int role;
    bool borrowed, replaced;
};
void guard_vote_begin(struct guards *g, struct raft *r, struct guard_ballot *ballot);
void guard_vote_end(struct raft *r, struct guard_ballot *ballot);
/* Forgets the leader after an election timeout that left this node a follower. If a node cannot campaign (it
 * is no voter, its disk is slow, or it installs a snapshot), libraft remembers the leader for ever and denies
 * its vote to all other nodes. */
void guard_vote_expired(struct guards *g, struct raft *r);

/* Call it before TIMEOUT at NOW_MS. After one successful pre-vote, or a transfer of leadership, libraft's
 * candidate repeats real elections (timeout.c: timeoutCandidate). Without a majority its term rises with each
 * timeout, and it deposes the leader when it reconnects. */
void guard_prevote(struct guards *g, struct raft *r, uint64_t now_ms);

/* Turns a rejection at or below the follower's match index into a result that acknowledges nothing. In probe
 * state libraft accepts such a rejection, counts down past the match index, and then sends that follower no
 * more entries. */
void guard_stalerej(struct guards *g, const struct raft *r, uint64_t from,
                    struct raft_append_entries_result *result);

/* Strips entries that are committed here; COMMIT_TERM is the term of the entry at COMMIT. If a late duplicate
 * has entries that are compacted here, libraft takes them for missing and appends them at the end. */
void guard_oldae(struct guards *g, uint64_t commit, uint64_t commit_term, struct raft_append_entries *ae);

/* Returns an AppendEntries result that shows that this node is alive in its term, and acknowledges nothing.
 * libraft records the contact. Index 0 is below every match and next index, so the progress stays
 * unchanged. */
struct raft_message contact_result(const struct raft *r, uint64_t to, const char *address);

#endif
