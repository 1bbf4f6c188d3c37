/* changes: membership changes on their way from any node to the leader, which are sent again until there is
 * one. A change that is made already succeeds, so sending it twice does no harm.
 *
 * The leader writes them into the log one after the other: each is a proposal, which is checked (policy.h)
 * when its turn comes, since it has to see what the one before it has changed.
 *
 * A node that knows no leader sends the change to any member that it reaches, which passes it on to its
 * leader: so a node whose new address the leader does not know yet can report it.
 *
 * Body of an RPC_MEMBER, little-endian: u8 enum replica_verb, u64 id, u64 with, u64 incarnation, blob
 * address, u8 1 if a member passes it on for another node (then it is not passed on again). The reply's
 * result: u64 id of the member that was changed.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_CHANGES_H
#define QUORATE_CLUSTER_MEMBERSHIP_CHANGES_H

#include "cluster/context/rpc.h"
#include "cluster/membership/policy.h"
#include "cluster/transport/peers_config.h"
#include "raft_glue/batcher.h"

struct changes;

/* The caller embeds it, sets the first part and leaves it alone until DONE. */
struct proposal {
    struct member_request request; /* its address is borrowed until the end */
    /* Instead of the request, if COUNT is 1: this change, unchecked. */
    struct member_change change;
    unsigned count;
    uint64_t deadline_ms;
    /* FAILED NULL: it is in the log and applied here, or was so already: INDEX and MEMBER are set. Borrowed.
     * Never inside changes_propose(). Errors: those of policy_check(), Q_NOT_LEADER, Q_TIMEOUT (nothing was
     * done); Q_UNKNOWN. */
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

/* One request. The asker embeds it, fills the first part and leaves it alone until DONE, which comes exactly
 * once, never inside the function that started it. */
struct replica_change {
    enum replica_verb verb;
    uint64_t id, with;
    char address[PEERS_ADDRESS_MAX +
                 1];      /* of REPLICA_ADD, REPLICA_MOVE, and REPLICA_REPLACE by a new member */
    uint64_t incarnation; /* of a node that joins, or that says itself where it is; else 0 */
    uint64_t timeout_ms;
    uint64_t patience_ms; /* without any leader, then Q_NO_LEADER; 0: as long as TIMEOUT_MS */
    /* Optional: whether its client has left. Then it is taken back, if it has not begun. */
    bool (*abandoned)(const struct replica_change *);
    /* FAILED is NULL when the leader has it in the log, or it was so already; borrowed. The reconciler goes
     * on from there: watch the status. Q_INVALID, Q_NOT_FOUND; Q_CONFLICT with the reason and the safe order;
     * Q_BUSY the same for one that joins, which may come again; Q_NO_LEADER, Q_TIMEOUT: nothing was done;
     * Q_UNKNOWN; Q_CLOSED. */
    void (*done)(struct replica_change *, const struct error *failed);
    uint64_t index;  /* of the entry that made it so; 0: the first list */
    uint64_t member; /* the node that it was about: the new one of an addition or a replacement */

    /* Private. */
    struct list link;
    struct changes *owner;
    enum change_phase { CHANGE_WAITING, CHANGE_FORWARDED, CHANGE_HERE, CHANGE_ENDED } phase;
    struct rpc_call call;
    struct proposal proposal;
    uint64_t deadline_ms, again_ms;
    uint64_t leaderless_ms; /* since when no leader was found; 0: one was */
    struct error ended;     /* or the last trouble */
    bool unknown;           /* an attempt may have been done */
    bool withdrawn;         /* the leader was asked not to begin any more */
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct changes {
    struct context *context;
    /* The members as this leader sees them, for REQUEST (NULL: for the next step); valid until the next call.
     * Errors: Q_NOT_LEADER; Q_BUSY not all that was decided earlier is visible yet: ask again. */
    int (*view)(void *ctx, const struct member_request *request, const struct policy_view **ret_view,
                struct error *e);

    /* Private. */
    uint64_t asked;        /* the member that was last asked for the leader */
    struct list under_way; /* struct replica_change: that wait for the leader */
    struct list proposals; /* struct proposal; the first one may be running */
    struct env_timer *soon;
};

/* Answers RPC_MEMBER from now on. Errors: Q_NOMEM. */
int changes_serve(struct changes *cs, struct error *e);
/* What waits gets no callback. */
void changes_drop(struct changes *cs);

void changes_ask(struct changes *cs, struct replica_change *change);
/* As the leader. */
void changes_propose(struct changes *cs, struct proposal *p);
/* Call when an entry was applied, and when leadership changed. */
void changes_poll(struct changes *cs);
/* Asks again, and ends what has waited long enough. Call about every 50 ms. */
void changes_tick(struct changes *cs);
/* This node stops: ends all with Q_CLOSED. */
void changes_stop(struct changes *cs);
/* Between two events: the invariant that is broken, as a static text; NULL: all hold. */
const char *changes_check_state(const struct changes *cs);

#endif
