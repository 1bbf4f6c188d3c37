/* replica_status: the state of a replica and of its members, for display. Threads: loop only. */
#ifndef QUORATE_CLUSTER_REPLICA_REPLICA_STATUS_H
#define QUORATE_CLUSTER_REPLICA_REPLICA_STATUS_H

#include "cluster/directory/members.h"
#include "cluster/membership/policy.h"
#include "cluster/replica/replica.h"
#include "cluster/snapshot/takes.h"
#include "snapshots/chunks/history_mark.h"
#include "storage/execute/slow.h"

struct replica_member {
    uint64_t id;
    char address[PEERS_ADDRESS_MAX + 1], api_address[PEERS_ADDRESS_MAX + 1];
    bool voter, leader, reachable; /* reachable: connected, or this node itself */
    enum member_role role;         /* in the newest configuration that this node knows */
    enum member_state wanted;
    uint64_t changed; /* index of the entry that changed what is wanted, or the address; 0: the first list */
    bool caught_up;   /* on the leader: its log is the leader's but for the last moments */
    bool disk_full;   /* as it told us */
    char encryption[16];          /* of the connection to it: see peers_protection() */
    char proof[16];               /* as above */
    char refusal[ERROR_TEXT_MAX]; /* as above */
    uint64_t match;               /* on the leader: durable there up to this index; 0 elsewhere */
    uint64_t last_heard_ms;       /* milliseconds ago; 0 for this node */
};

/* Other members have other content than this node, and no majority shows yet which is right. */
struct replica_dispute {
    bool open;
    bool served;    /* this node answers out of its own content; else the leader's is another */
    bool last_copy; /* it has applied what the others have lost, and no majority decides */
    uint64_t index; /* where it was found */
    unsigned count;
    uint64_t others[PEERS_MAX]; /* the nodes with other content */
};

struct replica_status {
    uint64_t id, term, leader; /* leader 0: unknown */
    /* "leader", "follower", "candidate", "recovering", "removed", "stopping". */
    const char *state;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    char cluster_name[256];
    uint64_t incarnation;
    bool foreign_keys; /* they are enforced for all clients */
    uint64_t log_first, log_last, log_durable, commit, applied;
    uint64_t segment_bytes;          /* of a new file of the log */
    uint8_t digest[DIGEST_BYTES];    /* of the database at APPLIED */
    uint64_t snapshot_index;         /* compacted up to here */
    uint64_t last_leader_contact_ms; /* ago; on the leader 0; UINT64_MAX: never */
    bool ready;                      /* an entry committed in the current term is applied here */
    const char *behind; /* why committed entries have not been applied for long; NULL: they have. Not READY */
    uint64_t term_changes, leader_changes;
    bool fenced;              /* its database is known to be wrong: serves nothing */
    uint64_t fence_index;     /* where that was found */
    const char *fence_reason; /* "" if it is not */
    struct replica_dispute dispute;
    bool disk_full;                                /* writes are refused here while it leads */
    uint64_t disk_free, disk_needed, disk_ballast; /* bytes; UINT64_MAX free: no limit is known */
    /* While recovering: how many entries of the log are lost, between which indexes (0: none), and the first
     * damage. */
    uint64_t log_lost, log_lost_first, log_lost_last;
    char log_damage[ERROR_TEXT_MAX];
    struct history_mark position;        /* of the last applied entry */
    uint8_t command_version;             /* by which commands are executed (storage/command/batch.h) */
    uint8_t command_version_next;        /* as replica_next_command_version() */
    uint64_t version_waits_for;          /* a member that does not know or use the newest ones; 0: none */
    char sqlite_differs[ERROR_TEXT_MAX]; /* which member has which SQLite; "" if all have the same */
    unsigned voters;                     /* as many as there are to be */
    bool removed;                        /* this node was: it takes no part any more */
    /* "leader not found: ..." while this node, whose directory is new, waits for the other members, or as it
     * lost its disk (consensus_bootstrap()); else "". */
    char waits[ERROR_TEXT_MAX];
    struct {
        bool open;            /* on the leader: a transaction has the turn to write */
        uint64_t ms, waiting; /* for how long; how many writes and transactions wait for it */
    } transaction;
    char reconciler[256]; /* on the leader: what a change that is wanted waits for; "" if nothing */
    struct replica_snapshot_transfer snapshot_transfer;
    uint64_t installs; /* snapshots that became the database since the start */
    bool taking;       /* a snapshot of the database is being taken: */
    uint64_t taken_bytes, taking_bytes;
    unsigned count;
    struct replica_member members[PEERS_MAX];
};

/* Takes some microseconds, so a request uses replica_role() or replica_member(). */
void replica_status(struct replica *r, struct replica_status *ret_status);
/* The status of member ID alone. Returns false if there is no such member. */
bool replica_member(struct replica *r, uint64_t id, struct replica_member *ret_member);
/* The I-th of the removed members, in the order of their ids. Returns false after the last one. */
bool replica_removed(struct replica *r, unsigned i, struct member *ret_member);
/* The slow statements of this node: as slow_list_copy(), but LAST_NS is the time since each one ended. */
unsigned replica_slow_statements(struct replica *r, struct slow_statement ret_statements[SLOW_LIST_MAX]);

#endif
