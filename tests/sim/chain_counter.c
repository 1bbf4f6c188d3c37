#include "tests/sim/chain_counter.h"

#include "cluster/transactions/chain.h"

static struct coverage *counts;

void chain_counter_start(struct coverage *coverage)
{
    counts = coverage;
}

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
typeof(chain_pass_on) __real_chain_pass_on, __wrap_chain_pass_on;
typeof(chain_leave) __real_chain_leave, __wrap_chain_leave;

bool __wrap_chain_pass_on(struct chain_link *link, struct chain_link *next)
{
    bool has_passed = __real_chain_pass_on(link, next);

    counts->paths[PATH_LOCK_PASSED_ON] += has_passed;
    counts->paths[PATH_CHAIN_GREW] += has_passed && link->predecessor != NULL;
    return has_passed;
}

bool __wrap_chain_leave(struct chain_link *link, bool has_committed)
{
    counts->paths[PATH_ORPHANED] += link->successor != NULL && !has_committed;
    return __real_chain_leave(link, has_committed);
}
/* NOLINTEND(bugprone-reserved-identifier) */
