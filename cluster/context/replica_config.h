/* replica_config: what a replica is started with. */
#ifndef QUORATE_CLUSTER_CONTEXT_REPLICA_CONFIG_H
#define QUORATE_CLUSTER_CONTEXT_REPLICA_CONFIG_H

#include "base/buf.h"
#include "base/env.h"
#include "cluster/transport/peers_config.h"

struct join_answer;

enum { REPLICA_DIR_MAX = 4096 };

struct replica_config {
    struct env *env;
    const char *dir;                    /* of this node alone; made if need be; copied, as are all strings */
    uint64_t id;                        /* 0: the one that the directory was made for */
    const struct peers_member *members; /* the first configuration; the same on all of them */
    unsigned count;                     /* 0: the directory knows, or JOINED */
    const struct join_answer *joined;   /* the answer to a join; NULL: a first member, or a restart */
    uint64_t incarnation;               /* of a directory that is made; 0: a random one */
    const char *advertise; /* where the others reach this node now; NULL: where they know it to be */
    const char (*elsewhere)[PEERS_ADDRESS_MAX + 1]; /* kept; as in struct peers_config */
    unsigned elsewhere_count;
    unsigned voters;          /* how many members are to vote; 0: 3 */
    const char *cluster_name; /* with the member list, foreign_keys and instructions_max it makes the cluster
                                 id. NULL, for a directory that is there: the one that it keeps */
    bool any_name;            /* CLUSTER_NAME is a default: the one that the directory keeps counts */
    const char *listen;       /* peer address to listen on; NULL: the one in the member list */
    bool listen_is_address;   /* the others can reach this node by it: no wildcard */
    const char *api_address;  /* URL of the HTTP port, for clients of any member; see api_address.h */
    bool certificates;        /* members prove their identity by certificates; as in struct peers_self */
    const struct peers_secrets *secrets; /* copied */
    const char *vfs;
    const char *extensions; /* kept; as in struct store_config */
    bool first_release;     /* behave as the first release does (COMMAND_VERSION_0): for tests of upgrades */
    unsigned sqlite_later;  /* tell the members that SQLite is so many versions later: for such tests, too */
    unsigned versions_held_back; /* so many of the newest rules are not used yet (command_version.h) */
    bool adopt_sqlite;           /* take what another SQLite has written, here and in snapshots: an upgrade */
    bool foreign_keys;           /* the same on all members */
    bool keys_by_client;         /* no option names FOREIGN_KEYS: a new cluster begins with KEYS_BY_CLIENT */
    bool has_accounts;           /* clients of this node have accounts */
    uint64_t instructions_max;   /* of one command; the same on all members; 0: the store's default */
    uint64_t write_time_max_ms, write_memory_max, write_disk_max; /* of a write that this node tries as
                                        leader; 0: half of its request's time, 512 MiB, what is free */
    /* Of an open transaction: how long it keeps the turn if others wait, how long it lasts, and the bytes of
     * its statements; 0: 5 s, 30 s, 256 MiB. */
    uint64_t transaction_turn_ms, transaction_timeout_ms, transaction_bytes;
    bool concurrent;         /* a plain BEGIN opens a concurrent transaction */
    unsigned concurrent_max; /* of them that are open at once; 0: TRANSACTIONS_CONCURRENT_MAX */
    unsigned readers;
    uint64_t wal_max;      /* bytes of WAL at which a long read is ended; 0: only the disk limits it */
    uint64_t bootstrap_ms; /* how long a majority of new nodes waits for the rest before a cluster begins */
    unsigned election_ms, heartbeat_ms;
    unsigned batches_inflight;            /* entries that may be on their way at once, 1 to 4 */
    uint64_t queue_bytes, queue_commands; /* waiting for the batcher; beyond it Q_BUSY */
    uint64_t result_max;                  /* bytes of one result; the same on all members */
    uint64_t segment_bytes, cache_bytes;
    uint64_t compact_bytes;   /* log since the last compaction that starts the next one */
    uint64_t ballast_bytes;   /* held back on the disk for the day it is full; 0: none */
    uint64_t log_keep_bytes;  /* of log kept for a member that lacks it, before it has to be helped with a
                                 snapshot; 0: no limit */
    bool verify_installs;     /* a snapshot that was installed is read as a whole before it is served */
    uint64_t snapshot_rate;   /* bytes a second, at most, of snapshots given to other members; 0: no limit */
    uint64_t space_min_bytes; /* of the disk that must be free, or writes are refused; 0: two segments and
                                 32 MB for the database */
    /* One line for the operator: `event key=value ...`. */
    void (*log)(void *ctx, const char *line);
    /* The disk or the database failed: the process must stop now, or change nothing on the disk any more and
     * call replica_abandon(), later than in here. Called once. */
    void (*fatal)(void *ctx, const struct error *why);
    /* What this node reports of itself to other members, which show it; see replica_contact(). May be NULL.
     */
    void (*report)(void *ctx, uint64_t after, struct buf *to);
    void *ctx;
};

#endif
