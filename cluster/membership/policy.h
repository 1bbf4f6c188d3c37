/* policy: which membership changes are allowed, and which step brings the raft configuration closer to the
 * wanted members. Pure functions of what the leader knows: they change nothing and call no callback, so a new
 * leader continues where the last one stopped.
 *
 * policy_check() refuses a request that contradicts the present state, or that would leave the cluster
 * without a majority; the error names the safe order. Otherwise it returns the table changes to write.
 *
 * policy_next_step() returns one step at a time, in this order: record members that have left the
 * configuration, remove and demote (dead members first, which makes room), add new ones as standbys, promote.
 * A leader that is leaving transfers leadership first, and its successor removes it. No step may cost the
 * majority, or lead through a state that survives fewer deaths than the first and the last one:
 * - No member becomes a voter while another voter does not answer, unless the others stay a majority.
 * - One voter never becomes two unless a third has caught up, because two voters tolerate no failure.
 * - A voter stays if the other voters that answer and are up to date would not be a majority.
 * - A voter that answers stays until its successor, if there is one, votes.
 *
 * When no requested change is left, votes move by themselves between members that are not pinned
 * (MEMBER_AUTO): from a voter that is *gone* (presence.h), from one that yields (departure.h), to a zone with
 * fewer voters, and to the preferred leader. Such a move writes no row. It passes through one voter less if
 * the old one is gone, and otherwise through a *surplus* voter, from which a new leader can tell that the
 * move is half done. A surplus voter is one more than the target, or the even one beyond it. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_POLICY_H
#define QUORATE_CLUSTER_MEMBERSHIP_POLICY_H

#include "storage/command/member_change.h"

enum { POLICY_MEMBERS_MAX = 128 }; /* in a view */

enum member_role {
    ROLE_OUT,     /* not in the newest configuration */
    ROLE_STANDBY, /* gets the log, has no vote */
    ROLE_VOTER,
};

/* A member, as the leader sees it. */
struct policy_member {
    uint64_t id, incarnation;
    const char *address; /* borrowed */
    enum member_role role;
    enum member_state wanted;
    uint64_t changed; /* index of the entry that changed WANTED or the address; 0: the first member list */
    bool answers;     /* true for the leader, and for a member that sent a frame recently */
    bool close;       /* true if its log lacks at most the leader's last entries, and it needs no snapshot */
    bool caught_up;   /* true if consensus_catch_up() has finished */
    uint64_t match;
    bool agrees;             /* true unless its content is known to be wrong */
    unsigned unfit;          /* why it should not lead: enum unfit_reason (cluster/context/fitness.h) */
    const char *zone;        /* borrowed; NULL or "": none, or unknown */
    bool is_gone, is_steady; /* see presence.h */
    bool stops, yields;      /* see departure.h */
    bool is_preferred;       /* true if it and the leader prefer it as the leader */
};

struct policy_view {
    uint64_t leader;
    unsigned target;                     /* wanted number of voters */
    uint64_t next_id;                    /* for a node that joins without one */
    unsigned count, max;                 /* members that are not removed, and how many there may be */
    const struct policy_member *members; /* borrowed; removed ones only where their ids matter */
    unsigned members_count;
    uint64_t unsafe_guard; /* the member that keeps the cluster from growing (bootstrap_guard.h); 0: none */
};

enum replica_verb {
    REPLICA_ADD,      /* ID at ADDRESS becomes a member */
    REPLICA_REMOVE,   /* ID leaves permanently */
    REPLICA_PROMOTE,  /* ID becomes a voter, and stays one */
    REPLICA_DEMOTE,   /* ID becomes a standby, and stays one */
    REPLICA_MOVE,     /* ID, which does not answer or asks itself, is now at ADDRESS */
    REPLICA_REPLACE,  /* ID leaves, and WITH, a standby or a new member at ADDRESS, takes its place; 0: the
                         next node that joins. A member that answers is replaced only by one that answers */
    REPLICA_AUTO,     /* the role of ID is no longer pinned */
    REPLICA_HANDOVER, /* ID hands over leadership and its vote (departure.h); it decides that, not the leader
                       */
};

struct member_request {
    enum replica_verb verb;
    uint64_t id, with;
    const char *address; /* "" where none is needed; borrowed */
    /* Incarnation of the node that joins or has moved. Such a node may give 0 as its new id, to get any free
     * id. 0: the request comes from an operator. */
    uint64_t incarnation;
};

struct member_plan {
    unsigned count; /* of CHANGES, to be written as one command; 0: the request is fulfilled already */
    struct member_change changes[MEMBER_CHANGES_MAX];
    uint64_t id;      /* the affected member; the new member for REPLICA_ADD and REPLICA_REPLACE */
    uint64_t changed; /* COUNT 0: index of the entry that fulfilled the request */
};

/* The plan borrows addresses from REQUEST and VIEW. Errors: Q_INVALID; Q_NOT_FOUND no such member; Q_CONFLICT
 * not allowed now; Q_BUSY not allowed now, for a joining node, which should retry. */
[[nodiscard]] int policy_check(const struct policy_view *view, const struct member_request *request,
                               struct member_plan *ret_plan, struct error *e);

enum policy_step_kind {
    POLICY_NO_STEP,  /* nothing to do, or nothing can be done now: WAITS */
    POLICY_RECORD,   /* write into the table that ID is removed */
    POLICY_REMOVE,   /* remove ID from the configuration */
    POLICY_TRANSFER, /* transfer leadership to ID */
    POLICY_ADD,      /* add ID as a standby */
    POLICY_CATCH_UP, /* check that ID follows the log */
    POLICY_PROMOTE,
    POLICY_DEMOTE,
};

struct policy_step {
    enum policy_step_kind kind;
    uint64_t id;
    const char *because; /* of a demotion that no operator has requested: a static word; else NULL */
    char waits[256];     /* POLICY_NO_STEP: which change waits for what; "" if none does */
};

/* For a leader that has committed an entry of its term and has no configuration change under way. */
void policy_next_step(const struct policy_view *view, struct policy_step *ret_step);

/* On any node: checks that another member can take the vote of voter ID, which yields. Errors: Q_NOT_FOUND
 * the cluster has no member for that; Q_CONFLICT not now, with the reason. */
[[nodiscard]] int policy_check_yield(const struct policy_view *view, uint64_t id, struct error *e);

/* True if member ID is a voter that keeps its vote, and whose content and SQLite version allow it to lead. */
bool policy_may_stay_leader(const struct policy_view *view, uint64_t id);

/* Chooses the next leader for every leadership transfer: an operator's request, a stop, a removal, wrong
 * content, a bad disk, a write that hangs. A candidate is a voter that answers and has a SQLite version that
 * may lead. One that loses its vote only relieves a leader that takes no writes, and ranks as if its disk
 * were slow and nearly full. Returns NULL if there is none. The first criterion that differs decides:
 *     1. Its content agrees with the majority's.
 *     2. It neither stops nor yields.
 *     3. Its disk and its clock are fitter.
 *     4. It applies entries in time; then, its log is the longest.
 *     5. Its id follows the leader's, so trouble that moves with leadership does not return at once. */
const struct policy_member *policy_next_leader(const struct policy_view *view);

#endif
