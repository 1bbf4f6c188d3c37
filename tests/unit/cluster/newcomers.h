/* newcomers: the cluster of cluster.h with spare machines, which join it, and members that go, move and come
 * back: what operators and new machines do, and what the replicas say about it. */
#ifndef QUORATE_TESTS_UNIT_CLUSTER_NEWCOMERS_H
#define QUORATE_TESTS_UNIT_CLUSTER_NEWCOMERS_H

#include "cluster/membership/join.h"
#include "cluster/replica/replica_impl.h"
#include "tests/unit/cluster/cluster.h"

/* What a machine asks when it joins. */
struct joining {
    struct join *join;         /* NULL: it does not ask */
    struct join_ask ask;       /* whose name, semantics and rules may be changed before */
    struct join_answer answer; /* what it joined with */
    struct error refused;      /* why it was not let in; Q_OK: it was, or still asks */
};

/* For all nodes, from their next start on. */
extern struct newcomers {
    unsigned voters;                                  /* target; 0: the default */
    char elsewhere[GROUP_MAX][PEERS_ADDRESS_MAX + 1]; /* who starts looks for the others there, too */
    unsigned elsewhere_count;
    uint64_t redial_wait_ms;
    uint64_t space_min_bytes;         /* 0: as in any simulated cluster */
    uint64_t memory_bytes[GROUP_MAX]; /* of each machine; 0: unknown */
    bool quiet;                       /* they do not say where they are */
    bool may_break;                   /* a node may stop by itself */
} newcomers;

/* Nodes 1 to FOUNDERS run as one cluster; all other machines are spare. NEWCOMERS stays as it is. */
void newcomers_begin(uint64_t seed, unsigned founders);
/* The same, and one write; returns when all is settled. */
void newcomers_start(uint64_t seed, unsigned founders);
int newcomers_tear_down(void **state);
#define NEWCOMERS_TEST(name) TEST_CASE_WITH(name, NULL, newcomers_tear_down)

/* Machine NUMBER, from 1. */
struct group_node *machine(uint64_t number);
/* Starts a machine that knows its own address, the secret, and where AT is; ID 0: any; REPLACES 0: nobody. It
 * asks until it is answered, then runs. */
void machine_join(struct group_node *node, const struct group_node *at, uint64_t id, uint64_t replaces);
/* The same with the numbers of both; returns when it runs. */
void machine_joins(unsigned number, unsigned at);
/* Asks AT what it asked before, as the same node. */
void machine_join_again(struct group_node *node, const struct group_node *at);
/* Starts what is on the disk; no list of members is given. */
void machine_restart(struct group_node *node);
/* kill -9, whatever it does. */
void machine_kill(struct group_node *node);
uint64_t machine_id(const struct group_node *node); /* 0: nothing runs */
struct joining *joining_of(const struct group_node *node);
/* Runs until it is not let in, for this reason. */
void expect_refused(struct group_node *node, enum error_code code, const char *text);

/* Whether somebody leads, all members that it knows are as wanted, nothing waits, and all replicas that run
 * and are members have applied all and know the same. */
bool members_settled(void);
/* What the leader's status says of its members: "1V 2V 4S 5V-": id, role, - if it does not answer. */
const char *members_shown(void);
/* Runs until the leader says MEMBERS, and all is settled. */
void expect_members(const char *members);
/* Asks NODE for a change; VERB and so on are set, DONE need not be. Waits for its outcome. */
struct error change_member(struct group_node *node, struct replica_change change);
/* The same in words: "done", or "conflict: why". */
const char *members_change(struct group_node *node, enum replica_verb verb, uint64_t id);

/* A write through NODE, acknowledged before this returns. */
void put_key(struct group_node *node);
/* One attempt, whose answer does not matter; NULL: none. */
void try_key(struct group_node *node);
/* Every write that was acknowledged is there on all members that run; how many there are. */
unsigned expect_all_keys(void);

#endif
