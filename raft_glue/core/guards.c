#include "raft_glue/core/guards.h"

#include <assert.h>
#include <string.h>

#include "raft_glue/core/configuration.h"

/* The version and feature bits that libraft itself puts into its results (its src/message.h). */
enum { RESULT_VERSION = 2, FEATURE_CAPACITY = 1 };

void guards_init(struct guards *g, unsigned on)
{
    *g = (struct guards){.on = on};
}

bool guard_acts(struct guards *g, enum driver_guard guard, bool condition)
{
    if ((g->on & (unsigned)guard) == 0 || !condition) {
        return false;
    }
    g->hits[__builtin_ctz((unsigned)guard)]++;
    return true;
}

unsigned guard_split(struct guards *g, const struct raft_append_entries *ae, unsigned from, bool first)
{
    unsigned left = ae->n_entries - from;
    unsigned n = 0;

    assert(from <= ae->n_entries);
    while (n < left && ae->entries[from + n].type != RAFT_CHANGE) {
        n++;
    }
    if (guard_acts(g, GUARD_SPLIT, n == 0 && left > 0)) {
        return first ? 0 : 1;
    }
    return (g->on & GUARD_SPLIT) != 0 ? n : left;
}

void guard_vote_begin(struct guards *g, struct raft *r, struct guard_ballot *ballot)
{
    struct raft_server *server = (struct raft_server *)configuration_find(&r->configuration, r->id);

    memset(ballot, 0, sizeof *ballot);
    ballot->kept = r->configuration;
    if (!guard_acts(g, GUARD_VOTE,
                    !r->snapshot.installing && (server == NULL || server->role != RAFT_VOTER))) {
        return;
    }
    if (server != NULL) {
        ballot->borrowed = true;
        ballot->role = server->role;
        server->role = RAFT_VOTER;
    } else {
        ballot->replaced = true;
        ballot->self = (struct raft_server){.id = r->id, .address = r->address, .role = RAFT_VOTER};
        r->configuration = (struct raft_configuration){.servers = &ballot->self, .n = 1};
    }
}

void guard_vote_end(struct raft *r, struct guard_ballot *ballot)
{
    if (ballot->borrowed) {
        struct raft_server *server = (struct raft_server *)configuration_find(&r->configuration, r->id);
        server->role = ballot->role;
    } else if (ballot->replaced) {
        r->configuration = ballot->kept;
    }
}

void guard_vote_expired(struct guards *g, struct raft *r)
{
    if (r->state == RAFT_FOLLOWER && guard_acts(g, GUARD_VOTE, r->follower_state.current_leader.id != 0)) {
        r->follower_state.current_leader.id = 0;
        raft_free(r->follower_state.current_leader.address); /* otherwise libraft sends results to id 0 */
        r->follower_state.current_leader.address = NULL;
    }
}

void guard_prevote(struct guards *g, struct raft *r, uint64_t now_ms)
{
    if (r->state == RAFT_CANDIDATE &&
        guard_acts(g, GUARD_PREVOTE, !r->candidate_state.in_pre_vote && raft_timeout(r) <= now_ms)) {
        r->candidate_state.in_pre_vote = true;
        r->candidate_state.disrupt_leader = false;
    }
}

void guard_stalerej(struct guards *g, const struct raft *r, uint64_t from,
                    struct raft_append_entries_result *result)
{
    raft_index match;

    if (result->rejected == 0 || result->term != r->current_term || raft_match_index(r, from, &match) != 0) {
        return;
    }
    if (guard_acts(g, GUARD_STALEREJ, result->rejected <= match)) {
        result->rejected = 0;
        result->last_log_index = 0;
    }
}

void guard_oldae(struct guards *g, uint64_t commit, uint64_t commit_term, struct raft_append_entries *ae)
{
    if (!guard_acts(g, GUARD_OLDAE, ae->prev_log_index < commit)) {
        return;
    }
    uint64_t known = commit - ae->prev_log_index;
    /* Every later leader has the entries that are committed here, so its message is also valid after them. If
     * the message contains the entry at COMMIT, that entry's term is used, so that libraft stops on a
     * contradiction. */
    ae->prev_log_term = known <= ae->n_entries ? ae->entries[known - 1].term : commit_term;
    ae->prev_log_index = commit;
    unsigned n = known < ae->n_entries ? (unsigned)known : ae->n_entries;
    ae->entries = n > 0 ? ae->entries + n : ae->entries; /* NULL in a heartbeat */
    ae->n_entries -= n;
}

struct raft_message contact_result(const struct raft *r, uint64_t to, const char *address)
{
    struct raft_message m;

    memset(&m, 0, sizeof m);
    m.type = RAFT_APPEND_ENTRIES_RESULT;
    m.server_id = to;
    m.server_address = address;
    m.append_entries_result.version = RESULT_VERSION;
    m.append_entries_result.term = r->current_term;
    m.append_entries_result.features = FEATURE_CAPACITY;
    return m;
}
