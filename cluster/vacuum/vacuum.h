/* vacuum: makes the members rewrite their database files without unused pages, one member at a time. The
 * leader comes last, after it has transferred leadership. Each node keeps serving requests meanwhile.
 *
 * The node that receives the request coordinates the run. It asks the leader for the turn, a lease that one
 * node holds at a time. Then it tells each member to begin, and polls that member's progress. The log records
 * none of this. FRAME_VACUUM carries both directions, little-endian. Any frame may be lost or duplicated:
 *
 *   u8 VACUUM_ASK_TURN,  u64 run                           to the leader, repeatedly
 *   u8 VACUUM_TURN,      u64 run, u64 node that has the turn
 *   u8 VACUUM_END_TURN,  u64 run                           to the leader: the run is over
 *   u8 VACUUM_BEGIN,     u64 run                           begins the rewrite, once per run
 *   u8 VACUUM_POLL,      u64 run                           requests a report
 *   u8 VACUUM_REPORT,    u64 run, u8 state, u64 before, u64 after, blob reason
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_VACUUM_VACUUM_H
#define QUORATE_CLUSTER_VACUUM_VACUUM_H

#include "cluster/replica/replica.h"
#include "cluster/requests/request.h"
#include "cluster/vacuum/rewrite.h"

/* The current or last run that this node coordinates. */
struct vacuum_view {
    uint64_t run; /* 0 if there was no run since the start */
    bool running;
    char why[ERROR_TEXT_MAX]; /* why the run ended early, or "" */
    unsigned count;
    struct vacuum_node nodes[PEERS_MAX];
};

/* Private. */
struct vacuum {
    struct replica_part part;
    struct context *context;
    struct rewrite rewrite; /* of this node's file */
    struct list waiting;    /* struct vacuum_wait */
    struct vacuum_view view;
    struct vacuum_node *current; /* the member in VIEW that is rewriting its file, or NULL */
    bool has_turn;
    bool has_begun; /* True if CURRENT has reported that it has begun. */
    uint64_t ask_ms, since_ms, heard_ms, leader_seen_ms;
    struct rpc_call transfer;
    unsigned transfers;
    uint64_t transferred_ms; /* when the last transfer was requested */
    struct {                 /* on the leader: the node that has the turn */
        uint64_t id, run, term, until_ms;
    } turn;
    const char *broken; /* see transitions.h */
};

/* As replica_attach(). It deletes the file of an interrupted vacuum. Errors: Q_NOMEM. */
[[nodiscard]] int vacuum_attach(struct replica *r, struct error *e);

/* Makes one member after the other rewrite its database file without unused pages, or joins the run that this
 * node directs already. WAIT is kept until DONE or replica_forget_vacuum(), after which the run continues.
 * Errors, without DONE: Q_CLOSED; Q_NO_LEADER (this node was removed from the cluster). */
[[nodiscard]] int replica_vacuum(struct replica *r, struct vacuum_wait *wait, struct error *e);
void replica_forget_vacuum(struct vacuum_wait *wait);
/* The result is borrowed, and changes with the run. */
const struct vacuum_view *replica_vacuum_view(const struct replica *r);

/* Rewrites the database file of this node alone, once for each RUN (not 0). Call it again until it returns 0.
 * Errors: Q_BUSY (this rewrite or another one is running), or the cause of its failure. */
[[nodiscard]] int replica_rewrite(struct replica *r, uint64_t run, struct error *e);

#endif
