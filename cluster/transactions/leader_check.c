#include "cluster/transactions/leader_check.h"

#include "raft_glue/applier.h"

struct leader_moment leader_check_now(const struct context *c)
{
    return (struct leader_moment){
        .round = consensus_read_by_lease(c->consensus) ? 0 : consensus_next_round(c->consensus),
        .last = consensus_last(c->consensus)};
}

bool leader_check_confirms(const struct context *c, const struct leader_moment *moment)
{
    return consensus_confirmed_round(c->consensus) >= moment->round ||
           applier_position(c->applier)->index > moment->last;
}

bool leader_check_has_entry(const struct context *c, const struct leader_moment *moment)
{
    return consensus_last(c->consensus) > moment->last;
}

void leader_check_ask(const struct context *c, const struct leader_moment *moment)
{
    consensus_want_round(c->consensus, moment->round);
}
