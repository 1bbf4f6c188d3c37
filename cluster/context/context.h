/* context: the state that all modules of a replica share. The replica sets the fields; its modules only read
 * them. It is also the CTX of the callbacks that the replica gives to its modules. */
#ifndef QUORATE_CLUSTER_CONTEXT_CONTEXT_H
#define QUORATE_CLUSTER_CONTEXT_CONTEXT_H

#include "base/object.h"
#include "cluster/context/replica_config.h"
#include "cluster/directory/cluster_info.h"
#include "cluster/transport/peers.h"
#include "raft_glue/member/consensus.h"

/* All types, also those of the parts of a replica. 15 is unused. */
enum frame_type : uint8_t {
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
    FRAME_VACUUM = 11,
    FRAME_SQLITE = 12,
    FRAME_FITNESS = 13,
    FRAME_CLOCK = 14,
    FRAME_BACKUPS = 16,
    FRAME_RESTORE_RESULT = 17,
    FRAME_LONG_WRITES = 18,
    FRAME_LIVING = 19,
};

struct context {
    OBJECT_MAGIC; /* of the replica */
    const struct replica_config *config;
    struct env *env;
    uint64_t id; /* of this node */
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    struct cluster_info info;       /* of the cluster */
    char database[REPLICA_DIR_MAX]; /* path of the database file */
    struct peers *peers;            /* NULL before the node listens, and at the end of a stop */
    unsigned dumps;                 /* number of dumps that are reading the database */
    bool stopping;                  /* true if the node accepts no new work */
    bool dead; /* true after a fatal error: the node sends nothing, and writes nothing to disk */
    /* Reports that the disk or the database has failed, and sets DEAD. */
    void (*fatal)(void *ctx, const struct error *why);
    /* True if this node does not serve because it is new, and takes no part yet or never will; or because its
     * database or a member is too old (command_version.h). RET_WHY then gets the cause and the remedy. */
    bool (*waits_to_begin)(void *ctx, struct error *ret_why);

    struct members *members;
    struct consensus *consensus;
    const struct consensus_status *raft; /* its state, and then its parts (struct consensus_parts) */
    struct member_files *files;
    struct admission *admission;
    struct log_recovery *log_recovery;
    struct compaction *compaction;
    struct leader_reads *reads;
    struct store *store;
    struct applier *applier;
    struct batcher *batcher;
    struct rpc *rpc;
    struct requests *requests;
    struct member_versions *versions;
    struct fitness *fitness;
    struct preference *preference;
    struct clocks *clocks;
    struct disk_watch *disk_watch;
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
    struct speculative_runs *speculative_runs;
    struct long_writes *long_writes;
    struct long_entries *long_entries;
    struct write_lock *write_lock;
    struct handover *handover;
    struct repair *repair;
    struct membership *membership;
    struct departure *departure;

    /* The features in cluster/ set these for their own modules. The replica does not use them. */
    struct transactions *transactions;
    struct vacuum *vacuum;
};

/* True if the node accepts no new work. */
static inline bool context_is_stopping(const struct context *c)
{
    return c->stopping || c->dead;
}
/* Logs a line for the operator: `event key=value ...`. */
void context_log(const struct context *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* As peers_send(), but returns false after a fatal error. */
bool context_send(const struct context *c, uint64_t to, enum peers_queue queue, uint8_t type,
                  const void *body, size_t n);
/* Makes the directory entry of the WAL durable. Call it after the database was opened, and before anything is
 * written. SQLite syncs the directory only on the connection that created the WAL. Without this call:
 * 1. A connection creates the WAL, only reads, and closes.
 * 2. Another connection writes, and a checkpoint copies some of the pages into the database file.
 * 3. The power fails, and the WAL disappears. The database file is left with some pages of a later state. */
[[nodiscard]] int context_keep_wal_name(const struct context *c, struct error *e);
/* Returns the time since the last frame from the leader: 0 on the leader, UINT64_MAX if there was none. It is
 * inline, so that the test of a single module does not need the real peers. */
static inline uint64_t context_leader_contact_us(const struct context *c)
{
    uint64_t leader = c->raft->leader;

    if (c->raft->role == CONSENSUS_LEADER) {
        return 0;
    }
    uint64_t heard = leader != 0 ? peers_last_received_ms(c->peers, leader) : 0;
    return heard != 0 ? env_now_us(c->env) - heard * 1000 : UINT64_MAX;
}
/* Returns Q_CLOSED if this node accepts no new work. */
[[nodiscard]] int context_check(const struct context *c, struct error *e);

#endif
