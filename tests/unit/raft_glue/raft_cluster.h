/* raft_cluster: members whose databases may be replaced by snapshots of each other's. A database here is its
 * position and a hash of all that was applied; it and what is staged outlive a crash. Two that differ at an
 * index fail the test. */
#ifndef QUORATE_TESTS_UNIT_RAFT_GLUE_RAFT_CLUSTER_H
#define QUORATE_TESTS_UNIT_RAFT_GLUE_RAFT_CLUSTER_H

#include "tests/unit/raft_glue/members.h"

enum { RAFT_CLUSTER_ENTRIES = 1 << 14 };

struct database {
    uint64_t index, term, hash;
    struct consensus_snapshot staged;
    uint8_t configuration[META_CONFIGURATION_MAX + 8];
    unsigned fetches, installs, swaps; /* swaps: those of a start */
    uint64_t fetch_from, fetch_index, fetch_term;
    unsigned boots;
};

struct raft_cluster {
    struct members members;
    struct database database[MEMBERS_MAX + 1]; /* from 1 */
    uint64_t hash_at[RAFT_CLUSTER_ENTRIES],
        term_at[RAFT_CLUSTER_ENTRIES]; /* as the first to apply it says; 0: nobody */
    struct error error;                /* for the calls of a test */
    bool by_hand; /* what is to be fetched is not fetched, nor installed what is to be installed */
};

/* COUNT machines, of which the first FOUNDERS begin the cluster; the others are blank and know nobody.
 * Nothing is opened. */
void raft_cluster_init(struct raft_cluster *g, unsigned count, unsigned founders);
struct database *raft_cluster_database(struct member *member);
/* Opens the member and starts it with its database, or begins to repair its log. */
void raft_cluster_start(struct member *member);
/* As members_start(), and waits for a leader, which is returned. */
struct member *raft_cluster_start_all(struct raft_cluster *g);
/* Power loss, if there was none yet, and a fresh process. */
void raft_cluster_crash(struct member *member);
bool raft_cluster_is_down(const struct member *member);
/* A crash and a start. */
void raft_cluster_restart(struct member *member);
/* It has applied, and acknowledged to the leader, all that the leader has. */
bool raft_cluster_caught_up(struct member *member);
void raft_cluster_wait_for(struct member *member);

/* Stages a snapshot of SOURCE's database at INDEX for TARGET. Errors: those of compaction_at(). */
int raft_cluster_copy(struct member *target, struct member *source, uint64_t index, struct error *e);
/* The same, and tells TARGET. Returns its code. */
int raft_cluster_stage(struct member *target, struct member *source, uint64_t index, struct error *e);
/* Makes it the database as it was at INDEX. */
void raft_cluster_put_at(struct member *member, uint64_t index);
/* Puts the staged snapshot in the database's place. */
void raft_cluster_put(struct member *member);
/* The same, and tells the member. */
void raft_cluster_install(struct member *member);

/* LEADER writes N entries; all its members that are not cut off apply them. */
void raft_cluster_write(struct member *leader, unsigned n);
/* Compacts all that are not cut off, at their databases' positions. */
void raft_cluster_compact(struct raft_cluster *g);

#endif
