/* seed: turns a directory with an existing database into the directory of a node of a new cluster, as a
 * restore does.
 *
 * The new cluster differs from the database's source cluster: its id includes an origin, and the old members
 * are deleted from the database. Nodes that are seeded with the same member list, settings and database form
 * one cluster. Its log begins after the database's index.
 *
 * Threads: any; blocks. */
#ifndef QUORATE_CLUSTER_DIRECTORY_SEED_H
#define QUORATE_CLUSTER_DIRECTORY_SEED_H

#include "cluster/directory/cluster_info.h"
#include "storage/engine/store.h"

/* Results of the database's own checks. They cause no error, because its pages and chunks were verified. */
struct seed_notes {
    bool other_digest;                     /* true if the stored digest differs from config.digest */
    char differing[STORE_CHECK_NAMES_MAX]; /* tables whose digest was wrong; see struct store_check */
};

struct seed_config {
    struct env *env;
    const char *dir; /* with its db.sqlite, and without meta and log */
    const char *vfs; /* as in struct replica_config */
    uint64_t id;
    const struct peers_member *members;
    unsigned count;
    const char *cluster_name;
    bool foreign_keys;
    bool forgets_keys; /* true if FOREIGN_KEYS overrides a default that the database stores */
    uint64_t instructions_max;
    bool forgets_instructions; /* true if INSTRUCTIONS_MAX overrides a setting that the database stores */
    uint64_t result_max;       /* as configured on the nodes */
    uint8_t origin[CLUSTER_ORIGIN_BYTES]; /* the same on all members */
    const uint8_t *digest;                /* the digest that the backup records; NULL: none */
    bool adopts_pinned;                   /* as in struct store_config, unless an index forbids that */
    bool scan;                            /* true: compute the digest again from all rows */
    struct seed_notes *notes;             /* filled; may be NULL */
};

/* Opens the database as a node would. DOUBTED: as in struct store_config. */
[[nodiscard]] int seed_open_store(const struct seed_config *config, bool doubted, struct store **ret_store,
                                  struct error *e);
/* Prepares the database, and writes the node's other files. The file meta, which makes DIR the directory of a
 * node, is written when all others are durable. RET_AT, if not NULL, gets the position at which the new
 * cluster begins. Errors: as store_open(); Q_INVALID the list; as consensus_seed(). */
[[nodiscard]] int seed_make(const struct seed_config *config, struct store_position *ret_at, struct error *e);

#endif
