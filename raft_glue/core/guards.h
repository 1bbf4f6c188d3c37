/* guards: workarounds for the bugs of libraft 0.22.1. Each guard closes one bug from outside, has one bit in
 * enum driver_guard, and a test in tests/unit/raft_glue/ that fails without it. Files in brackets are those
 * of libraft's src/. Guards decide, and rewrite messages; they neither send nor store. driver.c closes other
 * bugs by checks. They read public fields of struct raft, and guard_vote_*() and guard_prevote() write some.
 */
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
    /* Drop AppendEntries and InstallSnapshot of the own term while leading. The core has only an assert
     * against a second leader of its own term and would write follower state over its leader state (one
     * union). */
    GUARD_SAMETERM = 1 << 1,
    /* Drop vote results unless candidate. The core reads the candidate's part of the union before it looks
     * whether it is a candidate (recv_request_vote_result.c), and may take a term from a late pre-vote. */
    GUARD_VOTERES = 1 << 2,
    /* Start as sole voter in a new term. The core makes it leader of its old term without a vote (raft.c:
     * maybeSelfElect), so after a restart it would give (index, term) pairs out a second time. */
    GUARD_BUMP = 1 << 3,
    /* Append an entry of a new leader's own term. The core does so only if it sees uncommitted entries, and
     * never as sole voter; without one it can neither commit its log nor know that it did. */
    GUARD_BARRIER = 1 << 4,
    /* No configuration change before an entry of the leader's own term is committed: the known bug of
     * single-server changes (Ongaro, raft-dev, July 2015). */
    GUARD_CHGTERM = 1 << 5,
    /* Keep an InstallSnapshot until its snapshot is staged. While the core installs it grants no votes and
     * does not answer; a fetch takes minutes, a switch to what is staged a moment. */
    GUARD_HOLD = 1 << 6,
    /* Apply only what is durable here. The core's commit index may pass that. */
    GUARD_APPLYDUR = 1 << 7,
    /* Drop InstallSnapshot while the core installs: it leaks one that arrives then. */
    GUARD_DUPSNAP = 1 << 8,
    /* Conclude a configuration entry as soon as it is committed, not only when it is durable here, too. A
     * second one that arrives before the first is concluded would hide it for ever, and a rollback would go
     * too far. */
    GUARD_CFGEARLY = 1 << 9,
    /* Refuse a configuration that leaves a single voter that is not this leader: it would lead the leader's
     * own term at once (no election among one), two leaders in one term. */
    GUARD_SOLE = 1 << 10,
    /* Vote whatever role the own configuration gives: guard_vote_begin(), guard_vote_expired(). */
    GUARD_VOTE = 1 << 11,
    /* Neutralise stale AppendEntries rejections: guard_stalerej(). */
    GUARD_STALEREJ = 1 << 12,
    /* Put our term into a denied pre-vote. The core echoes the candidate's, so one with the longest log and a
     * low term never learns that its term is too low: a cluster without a leader for ever. */
    GUARD_PVTERM = 1 << 13,
    /* Answer AppendEntries and InstallSnapshot of an old term with mere contact instead of feeding them. The
     * core's answer carries an uninitialised last_log_index (recv_append_entries.c, recv_install_snapshot.c),
     * which the sender takes for an acknowledgement if it leads the new term: committed entries were lost
     * that way. */
    GUARD_STALETERM = 1 << 14,
    /* Strip committed entries from AppendEntries: guard_oldae(). */
    GUARD_OLDAE = 1 << 15,
    /* Send a configuration entry only when it is durable here. One that is on the leader's followers but not
     * on its disk can leave behind, after a crash, a follower that waits for voters that do not know it. */
    GUARD_CHGDUR = 1 << 16,
    /* Feed an empty AppendEntries of the same leader in place of an InstallSnapshot that is held or dropped.
     * A leader that waits for a snapshot sends nothing else, and without answers steps down. */
    GUARD_ISHB = 1 << 17,
    /* Answer an AppendEntries with mere contact while earlier entries are not durable. The core answers one
     * that brings new entries only when they are, so a disk that stalls looks like a dead follower. */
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
/* Whether GUARD is on and CONDITION, in which it makes a difference, holds; counts that as a hit. */
bool guard_acts(struct guards *g, enum driver_guard guard, bool condition);

/* How many entries behind FROM may be fed to the core at once. The core notes a configuration under the index
 * of the first new entry of its message (replication.c: membershipUncommittedChange(r, index, ...)), so each
 * one is fed alone; and when a message begins with one (FIRST: nothing of it was fed yet), an empty part goes
 * ahead (returns 0), because its commit index may conclude the configuration before it. Without this it is
 * never concluded: no further change is possible, and a rollback is left out. */
unsigned guard_split(struct guards *g, const struct raft_append_entries *ae, unsigned from, bool first);

/* Around RECEIVE(RequestVote): the core sees itself as voter. Its own configuration may be older than the
 * candidate's; the candidate decides which servers vote (Ongaro's dissertation, 4.1). Without this a promoted
 * server that does not know yet, and a leader that died, is a cluster without a leader for ever. */
struct guard_ballot {
    struct raft_configuration kept;
    struct raft_server self;
    int role;
    bool borrowed, replaced;
};
void guard_vote_begin(struct guards *g, struct raft *r, struct guard_ballot *ballot);
void guard_vote_end(struct raft *r, struct guard_ballot *ballot);
/* After an election timeout that left it follower: the leader is gone. The core keeps it in mind for ever
 * where it may not campaign (no voter, slow disk, installing) and denies its vote to everybody else. */
void guard_vote_expired(struct guards *g, struct raft *r);

/* Before TIMEOUT at NOW_MS. After one successful pre-vote, or a transfer of leadership, the core's candidate
 * repeats real elections (timeout.c: timeoutCandidate). Without a majority its term rises with each timeout,
 * and deposes the leader that it meets later. */
void guard_prevote(struct guards *g, struct raft *r, uint64_t now_ms);

/* Turns a rejection at or below what the follower has acknowledged into mere contact. In probe state the core
 * believes it and counts down past the match index, then sends that follower no entries any more. */
void guard_stalerej(struct guards *g, const struct raft *r, uint64_t from,
                    struct raft_append_entries_result *result);

/* Strips entries that are committed here; COMMIT_TERM is the term of the entry at COMMIT. Of a late copy with
 * entries that are compacted here, the core thinks they are missing and appends them at the end. */
void guard_oldae(struct guards *g, uint64_t commit, uint64_t commit_term, struct raft_append_entries *ae);

/* "I live and follow you in my term", which acknowledges nothing: the core notes the contact and, since index
 * 0 is below every match and next index, leaves the rest of its progress alone. */
struct raft_message contact_result(const struct raft *r, uint64_t to, const char *address);

#endif
