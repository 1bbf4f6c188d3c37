/* membership: keeps the member list equal to the table quorate_members, connects to these members, reports a
 * new address of this node, and answers nodes that join. On the leader it also makes the requested changes.
 *
 *     a request -> changes (finds the leader; policy allows it; the log) -> the table on all
 *     nodes -> members (the list, the file, the connections); on the leader: reconciler -> raft configuration
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_MEMBERSHIP_H
#define QUORATE_CLUSTER_MEMBERSHIP_MEMBERSHIP_H

#include "cluster/context/context.h"
#include "cluster/directory/members.h"
#include "cluster/membership/bootstrap_guard.h"
#include "cluster/membership/changes.h"
#include "cluster/membership/join.h"
#include "cluster/membership/policy.h"
#include "cluster/membership/presence.h"
#include "cluster/membership/reconciler.h"
#include "raft_glue/applier.h"

/* The owner allocates this struct zeroed, and sets the first group of fields. All pointers are borrowed for
 * as long as the membership lives. */
struct membership {
    struct context *context;
    void (*changed)(void *ctx); /* the member list may have changed; CTX is the context */
    int (*hand_over)(void *ctx, bool *ret_keeps_vote, struct error *e); /* as in struct changes */
    struct bootstrap_guard guard;

    struct changes changes;       /* for requests of this node and of others */
    struct reconciler reconciler; /* works on the leader; read-only for other modules */
    /* Private. */
    struct join_server join_server;
    struct presence presence;

    struct policy_member view_members[POLICY_MEMBERS_MAX]; /* the members of VIEW */
    struct policy_view view;

    uint64_t read_version; /* of the table, as it was merged into the list; 0: never */
    struct {               /* reads the table */
        struct env_work work;
        struct member *rows; /* STORE_MEMBERS_MAX */
        unsigned count;
        uint64_t version;
        bool busy;
        int rv;
        struct error error;
    } reading;
    uint64_t save_retry_ms; /* when to retry saving the list; 0: it is durable */

    struct {               /* the transfer that membership_hand_over() has postponed */
        uint64_t term, to; /* TERM 0: none */
    } planned;

    struct replica_change move; /* of this node to another address */
    bool moving;
    uint64_t move_retry_ms;
    bool disconnected; /* true if this node was removed, and dials no member any more */

    struct {                   /* if this node's id is taken: asks whether the other node runs; read-only */
        struct join *question; /* NULL: none is under way */
        uint64_t retry_at_ms;
        unsigned next; /* selects the next of the members that know the other node */
        bool closing;
        bool asked; /* true if at least one question has ended */
        bool runs;  /* true if a member has reported that the other node runs */
    } id_holder;
};

/* Blocking: reads the table of the open database. Errors: Q_NOMEM, those of readers_members(). */
[[nodiscard]] int membership_open(struct membership *m, struct error *e);
void membership_close(struct membership *m); /* M may never have been opened */
/* Call it after entries were applied: the table may have changed. */
void membership_applied(struct membership *m);
void membership_tick(struct membership *m); /* about every 50 ms */
/* True if the table is not being read, and no change or question of this node is pending. */
bool membership_idle(const struct membership *m);
/* Call it between two events. Returns the violated invariant as a static text, or NULL. */
const char *membership_check_state(const struct membership *m);

/* True if ID is this node, or a connected member that sent a frame recently. CTX is the context. */
bool membership_answers(void *ctx, uint64_t id);
/* On the leader: true if the log of member ID is nearly as long as this node's, and it needs no snapshot. */
bool membership_is_close(const struct membership *m, uint64_t id);
/* On the leader: policy_next_leader(); 0: none. CTX is the context. */
uint64_t membership_next_leader(void *ctx);
/* On any node: policy_next_leader(), if that is fitter than this node (fitness.h); else 0. */
uint64_t membership_fitter_voter(void *ctx);
/* On any node: policy_check_yield() for this node. */
[[nodiscard]] int membership_check_yield(struct membership *m, struct error *e);
/* The obstacle() of struct preference. */
const char *membership_obstacle(void *ctx, uint64_t id);
/* Transfers leadership to member TO; 0: to the next leader, or, if there is none, to the voter with the
 * longest log. Q_CONFLICT: TO does not answer; others as consensus_transfer(). */
[[nodiscard]] int membership_transfer(struct membership *m, uint64_t to, struct error *e);
/* The same, but after the grace period of open transactions (handover.h). A failure of that later transfer is
 * only logged. Q_CONFLICT also if the next leader is less fit, so that it would hand leadership back.
 * A preferred leader resigns (preference.h). */
[[nodiscard]] int membership_hand_over(struct membership *m, uint64_t to, struct error *e);
static inline bool membership_will_transfer(const struct membership *m)
{
    return m->planned.term != 0;
}
/* If this node was removed, logs what the operator should do with it. */
void membership_log_removed(const struct membership *m);

/* The members to connect to; returns how many. */
unsigned membership_peers(const struct membership *m, struct peers_member ret_members[PEERS_MAX]);
/* Connects to the members of the list anew, after this node has got a new id. */
void membership_reconnect(struct membership *m);
/* Callbacks of the peers: see struct peers_config. */
void membership_on_removed(void *ctx, uint64_t by, uint64_t index);
void membership_introduced(void *ctx, uint64_t id, const char *address);
void membership_asked_to_join(void *ctx, uint64_t guest, const struct join_ask *ask);

#endif
