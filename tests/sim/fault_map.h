/* fault_map: where the disks of a cluster are damaged, so that what must survive can: no record of the log is
 * ever damaged on a majority of the nodes, nor its last good copy, which may be a database that holds it. In
 * a ruthless run it marks nothing and refuses nothing: there the nodes only must not lie. It damages what it
 * is told to; when, is the nemesis's affair. */
#ifndef QUORATE_TESTS_SIM_FAULT_MAP_H
#define QUORATE_TESTS_SIM_FAULT_MAP_H

#include "base/rng.h"
#include "tests/sim/group.h"
#include "tests/sim/peek.h"

enum { FAULT_MAP_SPOTS_MAX = 256 };

/* Entries whose records may be damaged on a node. */
struct fault_map_spot {
    unsigned node;  /* number in the group */
    uint64_t boots; /* of the node when it was damaged: once it runs again it has healed them */
    uint64_t id;    /* of the member that it was: another one has healed them when this one is out */
    uint64_t from, to;
    uint64_t page; /* not 0: that of the database which is damaged; then FROM and TO are all entries */
};

struct fault_map;

/* One disk, as it asks whether a write may go astray. */
struct fault_map_disk {
    struct fault_map *fault_map;
    struct group_node *node;
    uint64_t mark_boots; /* in this life of the node what is known of its mark is not what its disk has */
};

struct fault_map {
    struct group *group;
    struct fault_map_disk disks[GROUP_MAX];
    bool ruthless;
    struct fault_map_spot spots[FAULT_MAP_SPOTS_MAX];
    unsigned count;
    unsigned voters; /* as they were when somebody ran last */
};

struct fault_map_place {
    char path[PEEK_PATH_MAX];
    uint64_t offset;
    unsigned bit;
    uint64_t from, to; /* entries that depend on it; from > to: none */
    uint64_t page;     /* of the database; 0: it is none */
    bool marked;       /* as damaged */
};

/* The group has been made. From then on the disks ask it about misdirected writes. */
void fault_map_init(struct fault_map *a, struct group *g, bool ruthless);
/* A bit on the disk of NODE, whose replica is there, that may flip. False: none was found. */
bool fault_map_choose(struct fault_map *a, const struct group_node *node, struct rng *rng,
                      struct fault_map_place *ret_place);
/* The same, in a record, which then counts as damaged already: for damage on all nodes together. */
bool fault_map_choose_record(struct fault_map *a, struct group_node *node, struct rng *rng,
                             struct fault_map_place *ret_place);
/* The same, in the database: until it is healed the node counts as one that has nothing. */
bool fault_map_choose_page(struct fault_map *a, const struct group_node *node, struct rng *rng,
                           struct fault_map_place *ret_place);
/* The same, in a chunk or a manifest, of which nobody needs any one copy. */
bool fault_map_choose_snapshot(const struct group_node *node, struct rng *rng,
                               struct fault_map_place *ret_place);
/* Whether a node may be away for good. From then on it counts as damaged everywhere. */
bool fault_map_give_up(struct fault_map *a, struct group_node *node);
/* True while damage of its log or database may not be repaired yet. */
bool fault_map_is_damaged(struct fault_map *a, const struct group_node *node);
/* Flips it. The node is off, unless it is in a chunk or a manifest. */
void fault_map_flip(struct fault_map *a, struct group_node *node, const struct fault_map_place *place);

#endif
