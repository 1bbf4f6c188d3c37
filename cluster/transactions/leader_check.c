#include "cluster/transactions/leader_check.h"

#include "raft_glue/applier.h"

struct leader_moment leader_check_now(const struct context *c)
{
    return (struct leader_moment){
        .round = leader_reads_use_lease(c->reads) ? 0 : read_index_next_round(&c->reads->rounds),
        .last = log_last(c->files->log)};
}

bool leader_check_confirms(const struct context *c, const struct leader_moment *moment)
{
    return c->reads->rounds.confirmed >= moment->round || applier_position(c->applier)->index > moment->last;
}

bool leader_check_has_entry(const struct context *c, const struct leader_moment *moment)
{
    return log_last(c->files->log) > moment->last;
}

void leader_check_ask(const struct context *c, const struct leader_moment *moment)
{
    leader_reads_want_round(c->reads, moment->round);
}
