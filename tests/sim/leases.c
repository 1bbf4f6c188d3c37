#include "tests/sim/leases.h"

#include <inttypes.h>

#include "cluster/replica/replica_impl.h"

enum { SLOWEST = 953, FASTEST = 1048 }; /* permille; they differ by a tenth */

unsigned leases_clock_rate(struct rng *rng)
{
    switch (rng_between(rng, 0, 2)) {
    case 0: return SLOWEST;
    case 1: return FASTEST;
    default: return (unsigned)rng_between(rng, SLOWEST, FASTEST);
    }
}

void leases_tune(uint64_t seed, struct group_node *node, struct replica_config *config)
{
    struct rng rng;

    rng_init(&rng, seed ^ UINT64_C(0x4c45415345) ^ node->id << 40 ^ node->boots << 48);
    config->read_lease_ms = (uint16_t)(config->election_ms / 2 * rng_between(&rng, 0, 4) / 4);
    sim_node_clock_rate(node->machine, leases_clock_rate(&rng));
}

bool leases_begin_transfer(struct group_node *node)
{
    struct error ignored;

    return group_alive(node) && consensus_transfer(node->replica->context.consensus, 0, &ignored) == 0;
}

static const struct consensus *consensus_of(const struct group_node *node)
{
    return node->replica != NULL && !node->broken ? node->replica->context.consensus : NULL;
}

static bool has_later_candidate(const struct group *g, uint64_t term)
{
    for (unsigned i = 0; i < g->count; i++) {
        const struct consensus *c = consensus_of(&g->nodes[i]);

        if (c != NULL && consensus_status(c)->role == CONSENSUS_CANDIDATE &&
            consensus_status(c)->term > term) {
            return true;
        }
    }
    return false;
}

/* Looks at what threads of the program would see, and leaves the lease's renewals alone. */
static void check_published(struct group *g, const struct group_node *node, uint64_t last_led_term)
{
    const struct leader_reads *reads = consensus_parts(consensus_of(node))->reads;
    uint64_t term = reads->status->term;

    if (reads->current_until_us == 0 || env_uptime_us(reads->config->env) >= reads->current_until_us) {
        return;
    }
    if (term < last_led_term) {
        group_fail(g,
                   "threads of node %" PRIu64 " read without a confirmation after a later term had a leader",
                   node->id);
    }
    for (unsigned i = 0; i < g->count; i++) {
        const struct consensus *c = consensus_of(&g->nodes[i]);

        if (c != NULL && consensus_status(c)->term == term && consensus_status(c)->commit > reads->commit) {
            group_fail(
                g, "threads of node %" PRIu64 " take an index for current that node %" PRIu64 " has passed",
                node->id, g->nodes[i].id);
        }
    }
}

void leases_check(struct group *g, uint64_t last_led_term, struct coverage *coverage)
{
    for (unsigned i = 0; i < g->count; i++) {
        const struct consensus *c = consensus_of(&g->nodes[i]);

        if (c != NULL) {
            check_published(g, &g->nodes[i], last_led_term);
        }
        if (c == NULL || !leader_reads_holds_lease(consensus_parts(c)->reads)) {
            continue;
        }
        if (consensus_status(c)->term < last_led_term) {
            group_fail(g,
                       "node %" PRIu64 " holds a read lease of term %" PRIu64 ", and term %" PRIu64
                       " has had a leader",
                       g->nodes[i].id, consensus_status(c)->term, last_led_term);
        }
        if (has_later_candidate(g, consensus_status(c)->term)) {
            coverage_path(coverage, PATH_LEASE_OUTVOTED);
        }
    }
}
