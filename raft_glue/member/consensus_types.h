/* consensus_types: the structs of consensus.h that the modules behind it use, too. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_TYPES_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_TYPES_H

#include "base/list.h"
#include "raft_glue/log/meta.h"

/* How far a member takes part in leading. */
enum consensus_claim {
    CONSENSUS_MAY_LEAD,
    CONSENSUS_REPLICATES_ONLY, /* it campaigns, but as a leader it takes no writes */
    CONSENSUS_FOLLOWS_ONLY,    /* the same, and it campaigns only when the leader transfers to it */
};

enum consensus_change {
    CONSENSUS_ADD,     /* as standby */
    CONSENSUS_PROMOTE, /* a member to voter */
    CONSENSUS_DEMOTE,  /* a voter to standby */
    CONSENSUS_REMOVE,
};

struct consensus_server {
    uint64_t id;
    const char *address;
};

/* A snapshot of the database at INDEX, with what a log has to know of the entries that it replaces.
 * CONFIGURATION is opaque; borrowed. */
struct consensus_snapshot {
    uint64_t index, term, configuration_index;
    const void *configuration;
    uint32_t configuration_len;
};

struct consensus_config {
    struct env *env;
    const char *dir; /* must exist; copied */
    uint64_t id;     /* 0: what meta says, for a directory that exists */
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    /* A directory that exists is opened with the cluster id that its meta holds, whatever the one above. */
    bool any_cluster;
    /* For a new directory; they are saved in it. FOUNDER: it begins with the first configuration, MEMBERS.
     * Else it is empty, belongs to a cluster that exists, and waits for a leader that adds it. */
    bool founder;
    uint64_t incarnation;              /* 0: made here, at random */
    uint8_t origin[META_ORIGIN_BYTES]; /* of a cluster that was restored: what from; zeros */
    /* The first configuration; borrowed until consensus_open() returns. */
    const struct consensus_server *members;
    unsigned count;
    /* A founder with a new directory first connects to the other members, and waits BOOTSTRAP_MS for the rest
     * when a majority is new (bootstrap.h). Needs consensus_recognise() and consensus_remember().
     */
    bool bootstrap;
    uint64_t bootstrap_ms;
    unsigned election_ms, heartbeat_ms;
    uint64_t segment_bytes, cache_bytes;
    /* Part of consensus_open(), before APPLIED: a crash has interrupted an install of SNAPSHOT (index and
     * term). Puts the staged database in its place. It may be called again for the same snapshot. NULL:
     * snapshots are not used.
     */
    int (*swap)(void *ctx, const struct consensus_snapshot *snapshot, struct error *e);
    /* Opens the database, and returns the last entry that it has applied. Called once, after meta and before
     * the log is opened. NULL: not known. consensus_open() returns its error. */
    int (*applied)(void *ctx, uint64_t *ret_index, uint64_t *ret_term, struct error *e);
    /* Sends BYTES (borrowed) to another member. Messages may be lost, doubled, reordered or late. */
    void (*send)(void *ctx, uint64_t to, const uint8_t *bytes, size_t n);
    /* Role, term, leader, the members or consensus_applicable() has changed. Called at the end of
     * consensus_receive() or from the loop, never inside another call. It may call any function. */
    void (*changed)(void *ctx);
    /* The leader's log has other entries from INDEX on, though this node's were committed and perhaps
     * applied. Comes before that is durable, and inside other calls: it may only call consensus_fence(). May
     * be NULL. */
    void (*replaced)(void *ctx, uint64_t index);
    /* This node needs a snapshot at INDEX, an entry of TERM, or later: fetch it from member FROM or any
     * other, stage it, and call consensus_staged(). Repeated while it is needed, and INDEX may grow. Never
     * inside another call. NULL: the need is fatal. */
    void (*fetch)(void *ctx, uint64_t from, uint64_t index, uint64_t term);
    /* Replace the database with the snapshot of the last consensus_staged(), then call consensus_installed().
     * This cannot be undone: after a crash SWAP does it. Never inside another call. */
    void (*install)(void *ctx);
    /* While recovering: consensus_wanted() or consensus_repaired() has changed. Never inside another call. */
    void (*recovering)(void *ctx);
    /* Disk or memory failed, or libraft returned an impossible result: the process must stop. Called once. */
    void (*fatal)(void *ctx, const struct error *why);
    void *ctx;
};

/* A linearizable read's question: which index must be applied before it may be answered? */
struct consensus_read {
    /* FAILED NULL: wait until INDEX is applied, then read. Q_NOT_LEADER: ask the leader. Never called inside
     * consensus_read(). */
    void (*done)(struct consensus_read *, uint64_t index, const struct error *failed);
    struct list link; /* private */
};

#endif
