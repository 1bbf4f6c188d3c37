/* seed: makes the directory of a node of a new cluster around a database that is there already, as a restore
 * does.
 *
 * The new cluster is another one than that from which the database came: its id is made of an origin, too,
 * and the members that its database knew of are forgotten. Nodes that are founded with the same list and
 * settings on the same database are members of one cluster; its log begins behind the database's index.
 *
 * Threads: any; blocks. */
#ifndef QUORATE_CLUSTER_DIRECTORY_SEED_H
#define QUORATE_CLUSTER_DIRECTORY_SEED_H

#include "cluster/directory/cluster_info.h"
#include "storage/engine/store.h"

/* What the database's own checks say, which stops nothing: its pages and chunks were verified. */
struct seed_notes {
    bool other_digest;                     /* the database keeps another digest than config.digest */
    char differing[STORE_CHECK_NAMES_MAX]; /* tables whose rows its digest did not name, as in struct
                                              store_check */
};

struct found_config {
    struct env *env;
    const char *dir; /* with its db.sqlite, and without meta and log */
    const char *vfs; /* as in struct replica_config */
    uint64_t id;
    const struct peers_member *members;
    unsigned count;
    const char *cluster_name;
    bool foreign_keys;
    bool forgets_keys; /* FOREIGN_KEYS counts, also if the database names another default */
    uint64_t instructions_max;
    uint64_t result_max;                  /* as the nodes have it */
    uint8_t origin[CLUSTER_ORIGIN_BYTES]; /* the same on all members */
    const uint8_t *digest;                /* that the backup names; NULL: none */
    bool scan;                            /* read all of it, so that its digest is right whatever it was */
    struct seed_notes *notes;             /* filled; may be NULL */
};

/* Opens the database as a node would. DOUBTED: as in struct store_config. */
int seed_open_store(const struct found_config *config, bool doubted, struct store **ret_store,
                    struct error *e);
/* Opens the database once, as a node would, and closes it. Nothing makes DIR a node's before all else is
 * durable. RET_AT, if not NULL: what the new cluster begins with. Errors: as store_open(); Q_INVALID the
 * list; as consensus_seed(). */
int seed_make(const struct found_config *config, struct store_position *ret_at, struct error *e);

#endif
