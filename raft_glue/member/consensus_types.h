/* consensus_types: the structs of consensus.h that the other modules of this folder use too. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_TYPES_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_TYPES_H

#include "base/list.h"
#include "raft_glue/log/meta.h"

/* consensus.h has the diagram of the phases. */
enum consensus_phase { CONSENSUS_OPENED, CONSENSUS_STARTING, CONSENSUS_RUNNING, CONSENSUS_FAILED };

enum consensus_role { CONSENSUS_FOLLOWER, CONSENSUS_CANDIDATE, CONSENSUS_LEADER };

/* The state of a member. It is updated in place by each event, before any callback that reports the event.
 * The indexes are 0 before the member runs. */
struct consensus_status {
    enum consensus_phase phase;
    enum consensus_role role;
    bool leads; /* true if this node leads and accepts writes: no transfer or fence, and CONSENSUS_MAY_LEAD */
    bool settled; /* true if it LEADS, an entry of its term is committed, and no change or catch-up runs */
    bool removed; /* see consensus_retire_removed() */
    uint64_t term;
    uint64_t leader; /* 0: unknown */
    uint64_t commit;
    uint64_t applicable; /* committed, and durable here */
    /* The higher of COMMIT and the leader's last known commit index. This log may lack those entries. */
    uint64_t leader_commit;
    uint64_t leader_commit_ms;     /* when a leader has last reported that index (monotonic); 0: never */
    uint32_t entry_max;            /* the largest payload to propose */
    const struct meta_state *meta; /* the durable state */
    struct error cause;            /* of CONSENSUS_FAILED */
};

/* The extent to which a member may lead. */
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

/* A snapshot of the database at INDEX, with the facts that a log needs about the entries that it replaces.
 * CONFIGURATION is opaque, and borrowed. */
struct consensus_snapshot {
    uint64_t index, term, configuration_index;
    const void *configuration;
    uint32_t configuration_len;
};

struct consensus_config {
    struct env *env;
    const char *dir; /* must exist; copied */
    uint64_t id;     /* 0: take the id from the meta of an existing directory */
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    /* True if an existing directory is opened with the cluster id in its meta, regardless of CLUSTER_ID. */
    bool any_cluster;
    /* These fields are saved in a new directory. FOUNDER is true if the node begins with the first
     * configuration, MEMBERS. Otherwise it joins an existing cluster with an empty log, and waits until a
     * leader adds it. */
    bool founder;
    uint64_t incarnation;              /* 0: generate a random one */
    uint8_t origin[META_ORIGIN_BYTES]; /* the source that the cluster was restored from, or zeros */
    /* The first configuration; borrowed until consensus_open() returns. */
    const struct consensus_server *members;
    unsigned count;
    /* A founder with a new directory first connects to the other members (bootstrap.h). Needs
     * admission_check_own_disk() and admission_record_peer(). If it is the only founder, it waits
     * REDIAL_WAIT_MS for members that have joined its cluster. */
    bool bootstrap;
    uint64_t redial_wait_ms;
    bool is_copy; /* true if the directory may be older than the node's last state (copy_check.h) */
    unsigned election_ms, heartbeat_ms;
    uint64_t segment_bytes, cache_bytes;
    uint64_t append_bytes; /* payload after which an AppendEntries ends; at most 1 MiB, which 0 selects */
    /* Called inside consensus_open(), before APPLIED, if a crash has interrupted the install of SNAPSHOT
     * (index and term). Replaces the database with the staged one. It may be called again for the same
     * snapshot. */
    int (*swap)(void *ctx, const struct consensus_snapshot *snapshot, struct error *e);
    /* Opens the database, and returns the last entry that it has applied. Called once, after meta and before
     * the log is opened. NULL: not known. consensus_open() returns its error. */
    int (*applied)(void *ctx, uint64_t *ret_index, uint64_t *ret_term, struct error *e);
    /* Sends BYTES (borrowed) to another member. Messages may be lost, duplicated, reordered or late. */
    void (*send)(void *ctx, uint64_t to, const uint8_t *bytes, size_t n);
    /* Role, term, leader or the members have changed, and perhaps the applicable index. Called at the end of
     * consensus_receive() or from the loop, never inside another call. It may call any function. */
    void (*changed)(void *ctx);
    void (*advanced)(void *ctx); /* as CHANGED, if only the applicable index has changed */
    /* The leader's entries replace, from INDEX on, entries that were committed here and perhaps applied.
     * Called before that is durable, and inside other calls, so it may only call consensus_fence(). May be
     * NULL. */
    void (*replaced)(void *ctx, uint64_t index);
    /* This node needs a snapshot at INDEX, an entry of TERM, or later: fetch it from member FROM or any
     * other, stage it, and call consensus_staged(). Repeated while it is needed, and INDEX may grow. Never
     * inside another call. */
    void (*fetch)(void *ctx, uint64_t from, uint64_t index, uint64_t term);
    /* Replace the database with the snapshot of the last consensus_staged(), then call consensus_installed().
     * This cannot be undone: after a crash SWAP does it. Never inside another call. */
    void (*install)(void *ctx);
    /* While recovering: log_recovery_wanted() or log_recovery_is_done() has changed. Never inside another
     * call. */
    void (*recovering)(void *ctx);
    /* Returns the length of the read lease that an earlier leader may hold, by this node's log. Called inside
     * consensus_receive(), so it may only read the log. NULL: there are no leases. */
    uint64_t (*logged_lease_ms)(void *ctx);
    /* Disk or memory failed, or libraft returned an impossible result: the process must stop. Called once. */
    void (*fatal)(void *ctx, const struct error *why);
    void *ctx;
};

/* The request of a linearizable read for the index that must be applied before it is answered. */
struct consensus_read {
    /* If FAILED is NULL, wait until INDEX is applied, then read. After Q_NOT_LEADER, ask the leader. Never
     * called inside leader_reads_add(). */
    void (*done)(struct consensus_read *, uint64_t index, const struct error *failed);

    /* Private. */
    struct list link;
    uint64_t round, index;
};

#endif
