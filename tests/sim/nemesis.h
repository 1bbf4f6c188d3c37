/* nemesis: makes things break, from the seed, and in the end makes everything whole. What it does is a row of
 * numbered acts; each draws from a generator of its own, so that leaving one out leaves the others as they
 * are. It does not know what clients do. */
#ifndef QUORATE_TESTS_SIM_NEMESIS_H
#define QUORATE_TESTS_SIM_NEMESIS_H

#include "tests/sim/administrator.h"
#include "tests/sim/fault_map.h"
#include "tests/sim/keeper.h"
#include "tests/sim/liveness.h"
#include "tests/sim/swarm.h"

enum { NEMESIS_ACTS_MAX = 4096 };

/* Which acts there are, for shrinking; a zeroed one is all. */
struct nemesis_only {
    bool some; /* only those of ACTS */
    bool acts[NEMESIS_ACTS_MAX];
    uint32_t without; /* none of these kinds: one bit each */
};

struct errand;

/* See nemesis_core.c. Unless it is idle, no act begins, and no fault ends by itself. */
struct episode {
    enum episode_phase { EPISODE_IDLE, EPISODE_CALMING, EPISODE_CHANGING, EPISODE_JUDGING } phase;
    enum fault fault;
    uint64_t until_us; /* of the phase */
    uint64_t calm_us;  /* since when all members follow the leader */
    uint64_t commit;   /* the leader's at the last look */
    unsigned changes;  /* of members, so far */
    /* Of the last change. */
    unsigned before; /* the members before it: one bit each */
    unsigned deaths; /* that it must survive */
    unsigned steps;  /* until a node dies */
};

struct nemesis {
    struct group *group;
    struct keeper *keeper;
    struct administrator *administrator; /* zeroed if there is none */
    struct fault_map *fault_map;
    struct coverage *coverage;
    const struct swarm *swarm;
    const struct nemesis_only *only;
    struct rng schedule; /* when acts are, and which kind */
    struct rng rng;      /* of the act that is going on */
    unsigned acts;
    bool over;
    struct errand *errands;
    struct sim_net_faults weather;
    struct sim_disk_faults disks[GROUP_MAX];
    struct sim_disk_copy *copies[GROUP_MAX]; /* of disks, that may be put back */
    unsigned copied_lives[GROUP_MAX];        /* whose they are */
    uint64_t copied_boots[GROUP_MAX];        /* how often the node had been started then */
    bool copied_bad_pages[GROUP_MAX];        /* its database was damaged then */
    bool cut, stormy, paused[GROUP_MAX];
    struct group_node *victim;    /* of each act; NULL: it is drawn */
    struct group_node *far_clock; /* the machine whose clock is, or was, ahead by AHEAD_MS */
    uint64_t ahead_ms;
    int64_t jumped_ms[GROUP_MAX]; /* the sum of the jumps of each wall clock */
    int64_t jumped_max_ms;        /* the highest that such a sum has been */
    uint64_t silent_until_us;     /* a connection may be silent until then */
    bool awaits_passed_lock;
    uint64_t locks_passed; /* at the last poll */
    struct episode episode;
    struct liveness liveness;
    struct voters voters;
    bool done[NEMESIS_ACTS_MAX]; /* which acts were really played */
};

/* The first act comes soon. N must live as long as the simulation; everything given is kept. */
struct nemesis_config {
    struct group *group;
    struct keeper *keeper;
    struct administrator *administrator; /* zeroed if there is none */
    struct fault_map *fault_map;
    struct coverage *coverage;
    const struct swarm *swarm;
    const struct nemesis_only *only;
};
void nemesis_start(struct nemesis *n, const struct nemesis_config *config);
/* Call it after each event. */
void nemesis_look(struct nemesis *n);
/* Call it when the episode is idle. No more acts: nothing is cut, slow or paused, and every node runs that
 * can. */
void nemesis_end(struct nemesis *n);
void nemesis_close(struct nemesis *n);

#endif
