/* membership: a replica's part in the membership of its cluster. It keeps the member list as the table
 * quorate_members has it, connects to these members, tells the others where this node is, answers nodes that
 * join, and as the leader makes the changes that were requested.
 *
 *     a request -> changes (finds the leader; policy allows it; the log) -> the table on all
 *     nodes -> members (the list, the file, the connections); on the leader: reconciler -> raft configuration
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_MEMBERSHIP_MEMBERSHIP_H
#define QUORATE_CLUSTER_MEMBERSHIP_MEMBERSHIP_H

#include "cluster/context/context.h"
#include "cluster/directory/members.h"
#include "cluster/membership/changes.h"
#include "cluster/membership/join.h"
#include "cluster/membership/policy.h"
#include "cluster/membership/reconciler.h"
#include "raft_glue/applier.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. All pointers are borrowed for as
 * long as the membership lives. */
struct membership {
    struct context *context;
    void (*changed)(void *ctx); /* the member list may have; CTX is the context */

    struct changes changes;       /* for requests of this node and of others */
    struct reconciler reconciler; /* on the leader; to be read */
    /* Private. */
    struct join_server join_server;

    struct policy_member seen[POLICY_MEMBERS_MAX]; /* of VIEW */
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
    uint64_t save_again_ms; /* the list is not durable: try again then; 0: it is */

    struct {               /* of membership_hand_over() */
        uint64_t term, to; /* TERM 0: none */
    } planned;

    struct replica_change move; /* of this node to another address */
    bool moving;
    uint64_t move_again_ms;
    bool disconnected; /* this node was removed, and dials no member any more */

    struct { /* a node whose id is taken asks a member whether the node that has it runs; to be read */
        struct join *question; /* NULL: none is under way */
        uint64_t again_ms;
        unsigned next; /* of the members that know the other directory */
        bool closing;
        bool asked; /* at least one question has ended */
        bool runs;  /* as a member has answered */
    } id_holder;
};

/* Blocking: reads the table of the open database. Errors: Q_NOMEM, those of store_members(). */
int membership_open(struct membership *m, struct error *e);
void membership_close(struct membership *m); /* also of one that was never opened */
/* Entries were applied: the table may have changed. */
void membership_applied(struct membership *m);
void membership_tick(struct membership *m); /* about every 50 ms */
/* No read of the table is under way, and every change that this node asked for has had its DONE. */
bool membership_idle(const struct membership *m);
/* Between two events: the invariant that is broken, as a static text; NULL: all hold. */
const char *membership_check_state(const struct membership *m);

/* Whether ID is this node, or was heard a moment ago. */
bool membership_answers(const struct membership *m, uint64_t id);
/* On the leader: whether the log of member ID is nearly this node's. */
bool membership_is_close(const struct membership *m, uint64_t id);
/* On the leader: policy_next_leader(); 0: none. CTX is the context. */
uint64_t membership_next_leader(void *ctx);
/* Transfers leadership to member TO; 0: to the next leader, or, if there is none, to the voter with the
 * longest log. Q_CONFLICT: TO does not answer; others as consensus_transfer(). */
int membership_transfer(struct membership *m, uint64_t to, struct error *e);
/* The same, after open transactions have had their time (handover.h). A failure of that later transfer is
 * only logged. */
int membership_hand_over(struct membership *m, uint64_t to, struct error *e);
static inline bool membership_will_transfer(const struct membership *m)
{
    return m->planned.term != 0;
}
/* Tells the operator of a node that was removed what to do with it. */
void membership_log_removed(const struct membership *m);

/* The members to connect to; returns how many. */
unsigned membership_peers(const struct membership *m, struct peers_member ret_members[PEERS_MAX]);
/* Callbacks of the peers: see struct peers_config. */
void membership_told_removed(void *ctx, uint64_t by, uint64_t index);
void membership_introduced(void *ctx, uint64_t id, const char *address);
void membership_asked_to_join(void *ctx, uint64_t guest, const struct join_ask *ask);

#endif
