/* swarm: how the cluster of one seed is made and treated. Each seed draws another configuration and another
 * subset of faults: what all configurations have in common hides what only some of them show (Groce et al.,
 * "Swarm Testing", ISSTA 2012). */
#ifndef QUORATE_TESTS_SIM_SWARM_H
#define QUORATE_TESTS_SIM_SWARM_H

#include <stdint.h>

#include "tests/sim/fault.h"

struct swarm {
    uint64_t seed;
    unsigned nodes, clients;
    unsigned election_ms, heartbeat_ms;
    unsigned batches; /* in flight */
    uint64_t segment_bytes, cache_bytes, compact_bytes;
    uint64_t think_us;  /* of a client, on average */
    uint64_t fault_us;  /* between two acts of the nemesis, on average */
    uint64_t faults_us; /* how long there are faults */
    uint32_t faults;    /* which kinds: one bit each */
    bool upgrade;       /* each founder holds the newest command version back for its first starts */
    bool goes_back;     /* with UPGRADE: and once more afterwards, unless the version has risen by then */
    bool stores;        /* there are workers (workers.h) */
    bool transactions;  /* there are clients with streams (stream_clients.h) */
    uint64_t lock_limit_ms, transaction_bytes;
    bool deferred;                      /* the nodes have transactions = deferred */
    bool long_writes;                   /* some statements take seconds (long_writers.h) */
    bool has_default_lock_limit;        /* a migration may exceed the product's default */
    uint64_t calm_us;                   /* no act is played before this time */
    bool leases;                        /* most starts of a node have a read lease (leases.h) */
    bool encrypted;                     /* see disk_keys.h */
    bool large;                         /* a snapshot of the database has several chunks */
    uint64_t keep_bytes, snapshot_rate; /* of log for who was away; bytes a second of snapshots, 0: any */
    uint64_t
        member_request_us; /* between two requests of the operator about who is a member; 0: there is none */
    unsigned voters;       /* how many are to vote */
    unsigned preferred;    /* the id in the option preferred-leader; 0: none */
    bool disagrees;        /* at some starts a node prefers another one */
    bool ruthless;         /* any number of copies may be damaged: nodes must refuse, and never lie */
};

void swarm_draw(struct swarm *s, uint64_t seed);
/* Call it last, if the swarm has LONG_WRITES: draws what only such runs have. */
void swarm_draw_long_writes(struct swarm *s);
/* One line. */
void swarm_print(const struct swarm *s);

#endif
