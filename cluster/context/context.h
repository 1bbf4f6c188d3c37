/* context: what all parts of a replica share. The replica sets the fields; its parts only read them. It is
 * also the CTX of the callbacks that the parts have from the replica. */
#ifndef QUORATE_CLUSTER_CONTEXT_CONTEXT_H
#define QUORATE_CLUSTER_CONTEXT_CONTEXT_H

#include "base/object.h"
#include "cluster/context/replica_config.h"
#include "cluster/directory/cluster_info.h"
#include "cluster/transport/peers.h"
#include "raft_glue/member/consensus.h"

/* Types 11 and 16 belong to parts of the replica (struct replica_part_type). */
enum frame_type {
    FRAME_CONSENSUS = 1,
    FRAME_QUESTION = 2,
    FRAME_ANSWER = 3,
    FRAME_REPAIR_QUESTION = 4,
    FRAME_REPAIR_ANSWER = 5,
    FRAME_DIGEST = 6,
    FRAME_SPACE = 7,
    FRAME_SNAPSHOT_QUESTION = 8,
    FRAME_SNAPSHOT_ANSWER = 9,
    FRAME_COMMAND_VERSION = 10,
    FRAME_SQLITE = 12,
};

struct context {
    OBJECT_MAGIC; /* of the replica */
    const struct replica_config *config;
    struct env *env;
    uint64_t id; /* of this node */
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    struct cluster_info info;       /* of the cluster */
    char database[REPLICA_DIR_MAX]; /* path of its file */
    struct peers *peers;            /* NULL before the node listens, and at the end of a stop */
    unsigned dumps;                 /* number of dumps that are reading the database */
    bool stopping;                  /* no new work is begun */
    bool dead; /* after a fatal error: nothing is sent, and nothing written to the disk */
    /* The disk or the database failed: DEAD from now on. */
    void (*fatal)(void *ctx, const struct error *why);
    /* Whether this node is new and takes no part yet, or never will, so that it knows no leader; RET_WHY:
     * "leader not found: ...", with the cure. */
    bool (*waits_to_begin)(void *ctx, struct error *ret_why);

    struct members *members;
    struct consensus *consensus;
    struct store *store;
    struct applier *applier;
    struct batcher *batcher;
    struct rpc *rpc;
    struct requests *requests;
    struct member_versions *versions;
    struct sqlite_versions *sqlite_versions;
    struct confirmations *confirmations;
    struct divergence *divergence;
    struct content_check *check;
    struct fence *fence;
    struct capacity *capacity;
    struct snapshots *snapshots;
    struct takes *takes;
    struct installer *installer;
    struct compactor *compactor;
    struct drain *drain;
    struct trials *trials;
    struct turn *turn;
    struct handover *handover;
    struct repair *repair;
    struct membership *membership;

    /* The features in cluster/ set these for their own modules. The replica does not use them. */
    struct transactions *transactions;
    struct vacuum *vacuum;
};

/* No new work is begun any more. */
static inline bool context_ends(const struct context *c)
{
    return c->stopping || c->dead;
}
/* A line for the operator: `event key=value ...`. */
void context_log(const struct context *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* As peers_send(), as long as this node may send at all. */
bool context_send(const struct context *c, uint64_t to, enum peers_queue queue, uint8_t type,
                  const void *body, size_t n);
/* After the database was opened, and before anything is written. SQLite makes the name of a WAL durable only
 * on the connection that made the file, and that one may have looked at the database and ended. Without its
 * WAL the file would be left with some pages of a later state. */
int context_keep_wal_name(const struct context *c, struct error *e);
/* Since the leader was last heard of; 0 on the leader; UINT64_MAX: never. Inline, so that tests of a part of
 * the replica can do without the peers and the consensus. */
static inline uint64_t context_leader_contact_us(const struct context *c)
{
    uint64_t leader = consensus_leader(c->consensus);

    if (consensus_role(c->consensus) == CONSENSUS_LEADER) {
        return 0;
    }
    uint64_t heard = leader != 0 ? peers_last_received_ms(c->peers, leader) : 0;
    return heard != 0 ? env_now_us(c->env) - heard * 1000 : UINT64_MAX;
}
/* Q_CLOSED: this node begins no new work. */
int context_check(const struct context *c, struct error *e);

#endif
