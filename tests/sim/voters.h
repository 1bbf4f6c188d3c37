/* voters: the configurations that leaders append to the log, and the judge of their sequence:
 *   - One voter becomes two only when a third member has the data, so that both get their votes together.
 *   - No configuration survives fewer deaths than its caller demands (voters_demand()). */
#ifndef QUORATE_TESTS_SIM_VOTERS_H
#define QUORATE_TESTS_SIM_VOTERS_H

#include "tests/sim/group.h"

enum { VOTERS_IDS_MAX = 1024 };

/* Sets of nodes have one bit for each group_number(). A member whose machine is gone is in no set. */
struct configuration {
    unsigned count; /* of all voters */
    unsigned voting, members;
};

struct voters {
    struct group *group;
    struct configuration newest; /* of the last leader */
    /* Private. */
    uint64_t term;   /* of that leader */
    unsigned deaths; /* that each configuration of DEMAND_TERM must survive */
    uint64_t demand_term;
    bool had_data[VOTERS_IDS_MAX]; /* by id */
};

/* G is kept, and has only its founders as members. */
void voters_init(struct voters *v, struct group *g);
/* Call it after each event. Returns true if NEWEST has changed. */
bool voters_look(struct voters *v);
/* True if member ID has ever had an entry of a leader. */
bool voters_had_data(const struct voters *v, uint64_t id);
/* Holds until the next call, or the next leader. */
void voters_demand(struct voters *v, unsigned deaths);

/* The newest configuration of a node that has a replica. COUNT is 0 if it has none yet. */
struct configuration voters_of_node(const struct group_node *node);

static inline unsigned voters_survive(unsigned count)
{
    return count > 0 ? (count - 1) / 2 : 0;
}

static inline bool voters_majority(const struct configuration *c, unsigned nodes)
{
    return (unsigned)__builtin_popcount(c->voting & nodes) > c->count / 2;
}

#endif
