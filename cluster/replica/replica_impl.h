/* replica_impl: what the parts of replica share: the struct, and the events that tie its parts together.
 * replica_open.c makes it, replica.c runs it, replica_status.c tells of it. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_IMPL_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_IMPL_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/object.h"
#include "cluster/context/command_version.h"
#include "cluster/context/context.h"
#include "cluster/context/handover.h"
#include "cluster/context/sqlite_versions.h"
#include "cluster/disk/capacity.h"
#include "cluster/disk/compactor.h"
#include "cluster/disk/drain.h"
#include "cluster/disk/space.h"
#include "cluster/disk/wal_flush.h"
#include "cluster/integrity/content_check.h"
#include "cluster/integrity/fence.h"
#include "cluster/integrity/repair.h"
#include "cluster/membership/membership.h"
#include "cluster/replica/confirmations.h"
#include "cluster/replica/replica.h"
#include "cluster/requests/key_clock.h"
#include "cluster/requests/requests.h"
#include "cluster/snapshot/installer.h"
#include "cluster/snapshot/snapshot_sender.h"
#include "raft_glue/applier.h"

enum { REPLICA_MAGIC = 0x51c0de06, REPLICA_TICK_MS = 50 };

struct replica {
    struct context context; /* first, so that the CTX of a callback is both */
    struct replica_config config;
    char dir[REPLICA_DIR_MAX], listen[PEERS_ADDRESS_MAX + 1], api[PEERS_ADDRESS_MAX + 1];
    char advertise[PEERS_ADDRESS_MAX + 1];
    struct peers_member first[PEERS_MAX]; /* the first configuration: config.members */
    unsigned ignored; /* so many of them, if the directory knows other members: config.count is 0 then */
    pthread_mutex_t secrets_lock; /* for writing, and for other threads than the loop's */
    struct peers_secrets secrets; /* config.secrets */

    struct env_file *lock;
    struct requests requests;
    struct turn turn;
    struct drain drain;
    struct list parts; /* struct replica_part */
    struct key_clock key_clock;
    struct membership membership;
    struct member_versions versions;
    uint8_t logged_version; /* in force, as the operator's log said last */
    struct sqlite_versions sqlite_versions;
    struct confirmations confirmations;
    struct log_limit {
        uint64_t wanted, needed;
        bool gave_way; /* to the full disk */
    } log_limit;       /* replica_keep_log() */
    struct repair repair;
    struct compactor compactor;
    struct wal_flush wal_flush;
    struct divergence divergence;
    struct content_check check;
    struct fence fence;
    struct space space;
    struct capacity capacity;
    struct snapshot_sender *snapshot_sender;
    struct installer installer;
    struct takes takes;
    uint64_t bootstrap_told_ms; /* when the operator is told next that this node waits to begin; 0: not yet */
    enum { TOLD_WAITING, TOLD_SUPERSEDED, TOLD_ID_IN_USE } bootstrap_told;
    struct env_timer *tick;
    struct list waits; /* struct replica_wait */

    struct role_log {
        enum consensus_role role; /* these three as logged last */
        uint64_t term, leader;
        uint64_t term_changes, leader_changes;
    } role_log;
    struct clock_check {
        uint64_t entry_ms; /* time of the last entry; 0: none was applied yet */
        bool told;         /* that this node's clock is behind */
        struct metric behind, delay;
        struct histogram delays;
        uint64_t due_us; /* when the next tick is due; 0: there was none */
    } clock;
    atomic_bool readable;         /* by other threads than the loop's */
    uint64_t peer_state_saved_ms; /* when what is known of the members was last saved */
    struct handover handover;
    void (*stepped_down)(void *ctx); /* of replica_step_down(); NULL: it is not under way */
    uint64_t step_down_ms;           /* when that is given up */
    void (*stopped)(void *ctx);
    void *stopped_ctx;
    uint64_t stop_deadline_ms;
    bool peers_closing;
};

static inline struct replica *replica_of(void *ctx)
{
    return (struct replica *)CAST(struct context, ctx, REPLICA_MAGIC);
}

/* Calls function EVENT of each part that has one. */
#define EACH_PART(r, event, ...)                                                                             \
    LIST_EACH (&(r)->parts, part_link) {                                                                     \
        struct replica_part *part = CONTAINER_OF(part_link, struct replica_part, link);                      \
        if (part->type->event != NULL) {                                                                     \
            part->type->event(part, ##__VA_ARGS__);                                                          \
        }                                                                                                    \
    }

/* A line for the operator. */
#define replica_log(r, ...) context_log(&(r)->context, __VA_ARGS__)

/* Callbacks of the parts; the context is the replica. */
void replica_on_fatal(void *ctx, const struct error *why);
void replica_on_changed(void *ctx);
void replica_consensus_sends(void *ctx, uint64_t to, const uint8_t *bytes, size_t n);
/* Gives batcher and applier what they need to know of the cluster, so that a write asks nothing. Call when
 * the members, their votes, connections, rules, SQLite or room may have changed. */
void replica_update_writes(void *ctx);
void replica_on_space_changed(void *ctx);
void replica_on_compacted(void *ctx, uint64_t index, const struct error *failed);
void replica_on_hanging_try(void *ctx);
/* Starts what comes after the peers: consensus, or the recovery of a damaged log. */
int replica_run(void *ctx, struct error *e);
void replica_on_advanced(void *ctx);
void replica_on_tick(void *owner);
uint64_t replica_spare_bytes(void *ctx); /* of the disk, which copies of the database leave free */

/* See struct context. */
bool replica_waits_to_begin(void *ctx, struct error *ret_why);
void replica_clock_init(struct replica *r);
/* The entry AT was applied: tells the operator when the leader's clock, whose time it has, differs. */
void replica_clock_applied(struct replica *r, const struct store_position *at);
uint64_t replica_clock_tick(struct replica *r); /* call at each tick; returns the time of the next one */
void replica_log_role(struct replica *r);       /* tells the operator of a new role, term or leader */
void replica_bootstrap_tick(struct replica *r); /* tells the operator, now and then */

void peer_call_serve(struct replica *r); /* answers what replica_contact() and replica_transfer() ask */

#endif
