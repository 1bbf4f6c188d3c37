#include "cluster/replica/committed_log.h"

#include "cluster/replica/replica_impl.h"

struct replica_committed replica_committed(const struct replica *r)
{
    const struct context *c = &r->context;
    struct replica_committed committed = {.before = 0};

    if (c->dead || log_damaged(c->files->log) || member_files_installing(c->files)) {
        return committed;
    }
    committed.leader_commit = c->raft->leader_commit;
    committed.is_cut_off = c->raft->role != CONSENSUS_LEADER &&
                           (c->raft->leader_commit_ms == 0 ||
                            env_now_ms(c->env) - c->raft->leader_commit_ms > r->config.election_ms);
    if (c->raft->applicable + 1 >= log_first(c->files->log)) {
        committed.before = log_first(c->files->log) - 1;
        committed.last = c->raft->applicable;
    }
    return committed;
}

uint64_t replica_entry_term(const struct replica *r, uint64_t index)
{
    return log_term(r->context.files->log, index);
}

int replica_entry(struct replica *r, uint64_t index, struct log_entry *ret_entry, struct error *e)
{
    return log_get(r->context.files->log, index, ret_entry, e);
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
