/* administrator: what the operator of a cluster does about who is in it: brings machines, takes some out,
 * replaces those whose disk is lost, moves addresses, makes standbys of voters and voters of standbys; all of
 * it by the product's own commands, at any node, one after the other, and something else where he is refused.
 * He does not break anything, and does not know what will. */
#ifndef QUORATE_TESTS_SIM_ADMINISTRATOR_H
#define QUORATE_TESTS_SIM_ADMINISTRATOR_H

#include "cluster/membership/changes.h"
#include "tests/sim/keeper.h"
#include "tests/sim/swarm.h"
#include "tests/sim/voters.h"

struct administrator {
    struct group *group;
    struct keeper *keeper;
    struct coverage *coverage;
    struct rng rng;
    uint64_t every_us; /* between two requests, on average */
    uint64_t next_us;
    enum {
        ADMINISTRATOR_ACTS,
        ADMINISTRATOR_FINISHES, /* only completes what was begun */
        ADMINISTRATOR_RESTS,
    } pace;
    unsigned target;              /* the option voters */
    uint64_t unwanted[GROUP_MAX]; /* by machine: its id at the last request to remove, demote or replace it */
    struct replica_change change;
    struct group_node *asked; /* NULL: no request is under way */
    uint64_t asked_boots;
    struct group_node *moves; /* the last one that did */
    char why[384];            /* of administrator_is_content() */
};

/* Adds spare machines and begins. All are kept; the group's watch, but for JOINED, is the keeper's. */
void administrator_start(struct administrator *o, struct group *g, struct keeper *keeper,
                         struct coverage *coverage, const struct swarm *swarm);
/* Begins any one change of the configuration C, in which no change is under way. Returns how many voters the
 * cluster has at least afterwards, by docs/run/machines.md. */
unsigned administrator_change(struct administrator *o, const struct configuration *c);
/* No new requests. */
void administrator_end(struct administrator *o);
/* Whether the members are those that are wanted, as LEADER sees it, and nobody is on the way. False: WHY. */
bool administrator_is_content(struct administrator *o, struct group_node *leader, const char **ret_why);

#endif
