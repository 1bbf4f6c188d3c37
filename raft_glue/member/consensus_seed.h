/* consensus_seed: initialises a member's directory: empty, or around an existing database, which this module
 * does not open. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_SEED_H
#define QUORATE_RAFT_GLUE_MEMBER_CONSENSUS_SEED_H

#include "raft_glue/member/consensus_types.h"

struct consensus_seed {
    struct env *env;
    const char *dir; /* must exist, and hold neither meta nor log */
    uint64_t id;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    uint8_t origin[META_ORIGIN_BYTES];      /* distinguishes a restored cluster; also part of its id */
    const struct consensus_server *members; /* the first configuration: all of them voters */
    unsigned count;
    uint64_t index, term; /* the database's position, at least 2 and 1; the log begins after it */
};

/* Blocking. Creates DIR/meta durably. This is the last step that makes DIR a member's directory, so all its
 * other files must already be durable. Members that get the same list and position form one cluster. Errors:
 * Q_CONFLICT meta exists; Q_INVALID an id or address occurs twice, or ID is not in the list; Q_TOO_BIG the
 * list does not fit into meta; Q_IO, Q_NO_SPACE, Q_NOMEM. */
[[nodiscard]] int consensus_seed(const struct consensus_seed *seed, struct error *e);

/* For consensus.c and member_files.c. */

/* Blocking: opens CONFIG->dir/meta, or creates it in a new directory, and counts this start. Fills in the ids
 * that CONFIG does not set. Errors: as consensus_open(). */
[[nodiscard]] int consensus_seed_open(struct consensus_config *config, struct meta **ret_meta,
                                      struct error *e);
/* The first configuration as entry 1 holds it, in the order of ids. Free with raft_free(). Errors: Q_INVALID
 * an id or address is there twice; Q_NOMEM. */
struct raft_buffer;
[[nodiscard]] int consensus_seed_members(const struct consensus_server *members, unsigned count,
                                         struct raft_buffer *ret_bytes, struct error *e);
/* Returns Q_CONFLICT, with advice for node ID, which began a cluster alone although that cluster exists. */
int consensus_seed_refuse_superseded(uint64_t id, struct error *e);

#endif
