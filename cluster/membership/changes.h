/* changes: sends membership changes from any node to the leader, and retries until a leader takes them. A
 * change that is already made succeeds, so sending it twice does no harm.
 *
 * The leader writes one change at a time into the log. Each is a proposal, which is checked (policy.h) only
 * when it is first in the queue, because the check must see the result of the previous proposal.
 *
 * A node that knows no leader sends the change to any member that it reaches, which relays it to its leader.
 * So a node whose new address the leader does not know yet can report it.
 *
 * A REPLICA_HANDOVER goes to the member that it names instead, and writes nothing.
 *
 * Body of an RPC_MEMBER, little-endian: u8 enum replica_verb, u64 id, u64 with, u64 incarnation, blob
 * address, u8 1 if a member relays it for another node (then it is not relayed again). The reply's result:
 * u64 id of the member that was changed. Release 0.6.0 refuses the verbs after REPLICA_REPLACE as malformed.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_CHANGES_H
#define QUORATE_CLUSTER_MEMBERSHIP_CHANGES_H

#include "cluster/context/rpc.h"
#include "cluster/membership/policy.h"
#include "cluster/transport/peers_config.h"
#include "raft_glue/batcher.h"

struct changes;

/* The caller embeds this struct, sets the first group of fields, and does not touch it until DONE. */
struct proposal {
    struct member_request request; /* its address is borrowed until DONE */
    /* If COUNT is 1, CHANGE is written without a check, and REQUEST is ignored. */
    struct member_change change;
    unsigned count;
    uint64_t deadline_ms;
    uint64_t proposed_ms; /* set by changes_propose() */
    /* Never called inside changes_propose(). FAILED is borrowed. If it is NULL, the change is applied on this
     * node or was already made, and INDEX and MEMBER are set. Errors: those of policy_check(), Q_NOT_LEADER,
     * Q_TIMEOUT (nothing was done); Q_UNKNOWN. */
    void (*done)(struct proposal *, const struct error *failed);
    uint64_t index;  /* of the entry that fulfilled it */
    uint64_t member; /* as in struct member_plan */

    /* Private. */
    struct list link;
    struct changes *owner;
    struct batcher_command writing;
    struct buf bytes;
    bool running;
};

/* A request for one membership change. The caller embeds this struct, sets the first group of fields, and
 * does not touch it until DONE. DONE is called exactly once, never inside the function that started the
 * change. */
struct replica_change {
    enum replica_verb verb;
    uint64_t id, with; /* for REPLICA_HANDOVER, ID 0 is this node */
    /* For REPLICA_ADD, REPLICA_MOVE, and REPLICA_REPLACE by a new member. */
    char address[PEERS_ADDRESS_MAX + 1];
    uint64_t incarnation; /* of a node that joins, or that reports its own address; else 0 */
    uint64_t timeout_ms;
    uint64_t patience_ms; /* time without a leader before Q_NO_LEADER; 0: TIMEOUT_MS */
    /* Optional. True if the client has left. The change is then withdrawn, unless it has begun. */
    bool (*abandoned)(const struct replica_change *);
    /* FAILED is borrowed. It is NULL if the change is in the leader's log, or was already made. The
     * reconciler then changes the raft configuration; the status shows its progress. Errors: Q_INVALID,
     * Q_NOT_FOUND; Q_CONFLICT with the reason and the safe order; Q_BUSY the same for a joining node, which
     * may retry; Q_NO_LEADER, Q_TIMEOUT: nothing was done; Q_UNKNOWN; Q_CLOSED. */
    void (*done)(struct replica_change *, const struct error *failed);
    uint64_t index; /* of the entry that made the change; 0: the first member list */
    /* The affected member; the new member for an addition or a replacement; 0 for a handover in which the
     * member keeps its role. */
    uint64_t member;

    /* Private. */
    struct list link;
    struct changes *owner;
    enum change_phase { CHANGE_WAITING, CHANGE_FORWARDED, CHANGE_HERE, CHANGE_ENDED } phase;
    struct rpc_call call;
    struct proposal proposal;
    uint64_t deadline_ms, retry_at_ms;
    uint64_t leaderless_ms; /* since when no leader was found; 0: one was */
    struct error ended;     /* the result, or the error of the last attempt */
    bool unknown;           /* true if an attempt may have succeeded */
    bool withdrawn;         /* true if the leader was asked not to begin the change */
};

/* The owner allocates this struct zeroed, and sets the first group of fields. */
struct changes {
    struct context *context;
    /* The members as this leader sees them, for REQUEST (NULL: for the next step); valid until the next call.
     * Errors: Q_NOT_LEADER; Q_BUSY earlier changes are not visible yet: retry. */
    int (*view)(void *ctx, const struct member_request *request, const struct policy_view **ret_view,
                struct error *e);
    /* Begins this node's handover: see departure_hand_over(). */
    int (*hand_over)(void *ctx, bool *ret_keeps_vote, struct error *e);

    /* Private. */
    uint64_t asked;        /* the member that was last asked to relay a change */
    struct list under_way; /* struct replica_change: changes that have not ended */
    struct list proposals; /* struct proposal; the first one may be running */
    struct env_timer *poll_timer;
};

/* Answers RPC_MEMBER from now on. Errors: Q_NOMEM. */
[[nodiscard]] int changes_serve(struct changes *cs, struct error *e);
/* Drops all pending changes and proposals without calling their callbacks. */
void changes_drop(struct changes *cs);

void changes_ask(struct changes *cs, struct replica_change *change);
/* Queues a proposal. It fails unless this node is the leader. */
void changes_propose(struct changes *cs, struct proposal *p);
/* Call when an entry was applied, and when leadership changed. */
void changes_poll(struct changes *cs);
/* Retries changes, and ends those that have timed out. Call about every 50 ms. */
void changes_tick(struct changes *cs);
/* Call it when this node stops. Ends each pending change with Q_CLOSED, or Q_UNKNOWN if it may be made. */
void changes_stop(struct changes *cs);
/* Call it between two events. Returns the violated invariant as a static text, or NULL. */
const char *changes_check_state(const struct changes *cs);

#endif
