#include "cluster/replica/committed_log.h"

#include "cluster/replica/replica_impl.h"

struct replica_committed replica_committed(const struct replica *r)
{
    const struct consensus *c = r->context.consensus;
    struct replica_committed committed = {.before = 0};

    if (r->context.dead || consensus_recovering(c) || consensus_installing(c)) {
        return committed;
    }
    committed.leader_commit = consensus_leader_commit(c);
    committed.is_cut_off = consensus_leader_commit_age_ms(c) > r->config.election_ms;
    if (consensus_applicable(c) + 1 >= consensus_first(c)) {
        committed.before = consensus_first(c) - 1;
        committed.last = consensus_applicable(c);
    }
    return committed;
}

uint64_t replica_entry_term(const struct replica *r, uint64_t index)
{
    return consensus_term_at(r->context.consensus, index);
}

int replica_entry(struct replica *r, uint64_t index, struct log_entry *ret_entry, struct error *e)
{
    return consensus_entry(r->context.consensus, index, ret_entry, e);
}

bool replica_digest(const struct replica *r, uint64_t index, uint8_t ret_digest[DIGEST_BYTES])
{
    return applier_digest(r->context.applier, index, ret_digest);
}

void replica_keep_log(struct replica *r, uint64_t wanted, uint64_t needed)
{
    struct log_limit *limit = &r->log_limit;

    limit->wanted = wanted;
    limit->needed = needed;
    /* A full disk accepts no writes, so no write starts a compaction. Start one here, once. */
    limit->compacted_for_space = r->space.full && (limit->compacted_for_space || replica_compact(r));
}
