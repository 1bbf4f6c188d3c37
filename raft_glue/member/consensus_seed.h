/* consensus_seed: how a member's directory begins: empty, or with a database that exists already, which is
 * not opened here. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_SEED_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_SEED_H

#include "raft_glue/member/consensus_types.h"

struct consensus_seed {
    struct env *env;
    const char *dir; /* must exist, and hold neither meta nor log */
    uint64_t id;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    uint8_t origin[META_ORIGIN_BYTES];      /* what makes this cluster another one; in its id, too */
    const struct consensus_server *members; /* the first configuration: all of them voters */
    unsigned count;
    uint64_t index, term; /* what the database is at; the log begins behind it. From 2 and 1 on */
};

/* Blocking. Makes DIR/meta durable, as the last thing that makes DIR a member's: what else belongs there must
 * be durable before. Members that were given the same list and position are one cluster. Errors: Q_CONFLICT
 * there is a meta; Q_INVALID an id or address is there twice, or ID is not in the list; Q_TOO_BIG the list
 * does not fit into meta; Q_IO, Q_NO_SPACE, Q_NOMEM. */
int consensus_seed(const struct consensus_seed *seed, struct error *e);

/* For consensus.c and member_files.c. */

/* Blocking: opens CONFIG->dir/meta, or makes it in a new directory, and counts this start. Fills in the ids
 * that CONFIG leaves open. Errors: as consensus_open(). */
int consensus_seed_open(struct consensus_config *config, struct meta **ret_meta, struct error *e);
/* The first configuration as entry 1 holds it, in the order of ids. Free with raft_free(). Errors: Q_INVALID
 * an id or address is there twice; Q_NOMEM. */
struct raft_buffer;
int consensus_seed_members(const struct consensus_server *members, unsigned count,
                           struct raft_buffer *ret_bytes, struct error *e);

#endif
