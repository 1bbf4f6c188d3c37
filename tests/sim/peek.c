#include "tests/sim/peek.h"

#include "cluster/replica/replica_impl.h"
#include "cluster/vacuum/vacuum.h"
#include "raft_glue/core/driver.h"
#include "raft_glue/log/segment_pool.h"

static struct log *log_of(struct replica *r)
{
    return r->context.files->log;
}

static unsigned voters(const struct consensus *c, uint64_t id, bool *ret_there)
{
    struct consensus_member members[META_PEERS_MAX];
    unsigned n = consensus_members(c, members, META_PEERS_MAX), found = 0;

    *ret_there = false;
    for (unsigned i = 0; i < n; i++) {
        found += members[i].role == CONSENSUS_VOTER;
        *ret_there = *ret_there || members[i].id == id;
    }
    return found;
}

bool peek_has_member(struct replica *r, uint64_t id)
{
    bool there;
    voters(r->context.consensus, id, &there);
    return there;
}

unsigned peek_voters(struct replica *r)
{
    bool there;
    return voters(r->context.consensus, 0, &there);
}

unsigned peek_members(struct replica *r, struct consensus_member *ret_members, unsigned max)
{
    return consensus_members(r->context.consensus, ret_members, max);
}

uint64_t peek_database_bytes(struct replica *r)
{
    return r->space.content + r->space.unused + store_shared(r->context.store)->wal_bytes;
}

void peek_transfer(struct replica *r, bool planned)
{
    struct error e;

    if (planned) {
        (void)membership_hand_over(&r->membership, 0, &e);
    } else {
        (void)consensus_transfer(r->context.consensus, 0, &e);
    }
}

static bool sends(const struct replica *r)
{
    return r->context.snapshots != NULL &&
           (snapshots_taking(r->context.snapshots) || r->snapshot_sender->progress.role[0] != '\0' ||
            r->installer.receiver->state != SNAPSHOT_IDLE);
}

void peek(struct replica *r, struct peek *ret_peek)
{
    const struct consensus *c = r->context.consensus;
    const struct meta_state *meta = consensus_status(c)->meta;
    const struct store_position *at = applier_position(r->context.applier);
    const struct log *log = consensus_parts(c)->files->log;
    const struct driver *driver = consensus_parts(c)->driver;
    struct log_hole hole = {.first = 0};
    struct log_stats stats;
    struct error why;

    log_stats(log, &stats);
    if (log_damaged(consensus_parts(c)->files->log)) {
        log_hole(log, log_first(log), &hole);
    }
    *ret_peek = (struct peek){
        .removed = consensus_status(c)->removed,
        .runs = driver != NULL,
        .recovering = log_damaged(consensus_parts(c)->files->log),
        .hole = hole.first,
        .leads = driver != NULL && driver_state(driver) == RAFT_LEADER,
        .fenced = r->fence.raised,
        .disputed = r->fence.dispute.index != 0,
        .answers = requests_check(&r->context, &why) == 0 && fence_may_answer(r, &why),
        .fence = meta->fence,
        .installs = r->installer.count,
        .stands = meta->installing == META_INSTALLING_LOG ? meta->installing_index : 0,
        .sends = sends(r),
        .term = meta->term,
        .vote = meta->vote,
        .core_term = driver != NULL ? driver_term(driver) : 0,
        .core_vote = driver != NULL ? driver_vote(driver) : 0,
        .commit = consensus_status(c)->commit,
        .applied = at->index,
        .applied_term = at->term,
        .first = log_first(log),
        .last = log_last(log),
        .durable = log_durable(log),
        .reported = stats.reported,
        .marked = stats.marked,
        .digest = at->digest,
    };
}

struct peek_long peek_long(struct replica *r)
{
    const struct applier *copy =
        CONTAINER_OF(replica_vacuum_view(r), const struct vacuum, view)->rewrite.follower;
    uint64_t written = batcher_long_index(r->context.batcher);

    return (struct peek_long){.applied = applier_position(r->context.applier)->index,
                              .held = applier_held_index(r->context.applier),
                              .written = written,
                              .hidden = long_entries_read_index(&r->context, written) < written ? written : 0,
                              .is_applying = applier_long_run_ms(r->context.applier) > 0,
                              .applies_to_copy = copy != NULL && applier_long_run_ms(copy) > 0,
                              .hands_over = handover_blocks_transactions(&r->context)};
}

uint64_t peek_boots(struct replica *r)
{
    return r->context.raft->meta->boots;
}

uint64_t peek_remembered_boots(struct replica *r, uint64_t id)
{
    const struct meta_state *meta = r->context.raft->meta;
    for (uint32_t i = 0; i < meta->peers; i++) {
        if (meta->peer[i].id == id) {
            return meta->peer[i].boots;
        }
    }
    return 0;
}

uint64_t peek_term(struct replica *r, uint64_t index)
{
    return log_term(log_of(r), index);
}

bool peek_entry(struct replica *r, uint64_t index, struct log_entry *ret_entry)
{
    struct log *log = log_of(r);
    struct log_location at;
    struct log_stats stats;

    log_stats(log, &stats);
    if (index < stats.cached_from && log_locate(log, index, &at) && at.len == FORMAT_RECORD_BYTES) {
        *ret_entry = (struct log_entry){
            .index = index, .term = log_term(log, index), .type = log_type(log, index)}; /* has no payload */
        return true;
    }
    return index >= stats.cached_from && log_get(log, index, ret_entry, NULL) == 0;
}

/* Records of a group follow each other without a gap. */
static bool same_group(const struct log *log, uint64_t index)
{
    struct log_location one, next;
    return log_locate(log, index, &one) && log_locate(log, index + 1, &next) &&
           one.sequence == next.sequence && one.offset + one.len == next.offset;
}

void peek_group(struct replica *r, uint64_t index, uint64_t *ret_first, uint64_t *ret_last)
{
    const struct log *log = log_of(r);
    *ret_first = *ret_last = index;
    while (same_group(log, *ret_first - 1)) {
        --*ret_first;
    }
    while (same_group(log, *ret_last)) {
        ++*ret_last;
    }
}

bool peek_record(struct replica *r, uint64_t index, struct peek_record *ret_record)
{
    const struct log *log = log_of(r);
    struct log_location at;

    static_assert((int)PEEK_PATH_MAX >= (int)SEGMENT_PATH_MAX, "the path of a segment fits");
    if (index > log_durable(log) || !log_locate(log, index, &at)) {
        return false;
    }
    segment_path(at.dir, at.sequence, ret_record->path);
    ret_record->offset = at.offset;
    ret_record->len = at.len;
    ret_record->header = FORMAT_RECORD_BYTES;
    ret_record->type = log_type(log, index);
    return true;
}
