/* vacuum: lets one member of the cluster after the other rewrite its database file without unused pages, the
 * leader last and after it has transferred leadership. A node goes on with everything meanwhile.
 *
 * The node that is asked runs it: it asks the leader for the turn, which one node has at a time, and each
 * member to begin, and then asks how that one is doing. Nothing of it is in the log. FRAME_VACUUM carries
 * both directions, little-endian; all of it may be lost or come twice:
 *
 *   u8 VACUUM_ASK_TURN,  u64 run                           to the leader, again and again
 *   u8 VACUUM_TURN,      u64 run, u64 node that has it
 *   u8 VACUUM_END_TURN,  u64 run                           to the leader: the run is over
 *   u8 VACUUM_BEGIN,     u64 run                           begin, unless you have done so for this run
 *   u8 VACUUM_LOOK,      u64 run                           how is it?
 *   u8 VACUUM_REPORT,    u64 run, u8 state, u64 before, u64 after, blob reason
 *
 * Members of the first release know none of it: they are left out.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_VACUUM_VACUUM_H
#define QUORATE_CLUSTER_VACUUM_VACUUM_H

#include "cluster/requests/request.h"
#include "cluster/vacuum/rewrite.h"

/* The run of this node that is under way, or its last one. */
struct vacuum_view {
    uint64_t run; /* 0: none since the start */
    bool running;
    char why[ERROR_TEXT_MAX]; /* it ended before its time, or "" */
    unsigned count;
    struct vacuum_node nodes[PEERS_MAX];
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct vacuum {
    struct context *context;
    struct rewrite *rewrite; /* of this node's file */

    struct list waiting;     /* struct vacuum_wait; made by the owner */
    struct vacuum_view view; /* to be read */
    /* Private. */
    struct vacuum_node *now; /* the member at work, in VIEW; or NULL */
    bool has_turn;
    bool seen; /* NOW has said that it has begun */
    uint64_t ask_ms, since_ms, heard_ms, led_ms;
    struct rpc_call transfer;
    bool transferring;
    unsigned transfers;
    uint64_t transferred_ms; /* when the last one was asked for */
    struct {                 /* as a leader: the node that has the turn */
        uint64_t id, run, until_ms;
    } turn;
};

/* As replica_vacuum(). */
int vacuum_ask(void *ctx, struct vacuum_wait *wait, struct error *e);
/* FRAME_VACUUM from member FROM. Errors: Q_CORRUPT. */
int vacuum_received(struct vacuum *v, uint64_t from, const uint8_t *body, size_t n, struct error *e);
void vacuum_tick(struct vacuum *v); /* about every 50 ms */
void vacuum_stop(struct vacuum *v); /* ends all waits */

#endif
