#include "raft_glue/member/peer_memory.h"

#include <inttypes.h>
#include <raft.h>

int peer_memory_admit(struct member_files *f, uint64_t id, uint64_t incarnation, struct error *e)
{
    struct error failed;
    int rv = meta_admit(f->meta, id, incarnation, &failed);

    if (rv != 0 && rv != Q_CONFLICT && rv != Q_TOO_BIG) {
        member_files_fail(f, &failed);
    }
    return rv == 0 ? 0 : error_copy(e, &failed);
}

void peer_memory_forget(struct member_files *f, uint64_t id)
{
    struct error e;

    if (f->status->phase != CONSENSUS_FAILED && meta_forget(f->meta, id, &e) != 0) {
        member_files_fail(f, &e);
    }
}

void peer_memory_save(struct member_files *f)
{
    struct error e;

    if (f->status->phase != CONSENSUS_FAILED && meta_save_observed(f->meta, &e) != 0) {
        member_files_fail(f, &e);
    }
}

struct meta_peer peer_memory_find(const struct member_files *f, uint64_t id)
{
    const struct meta_peer *seen = meta_find_peer(f->meta, id);

    return seen != NULL ? *seen : (struct meta_peer){.id = id};
}

/* Ignores the term of a vote request and of its echo: a pre-vote sends that term before it is durable. */
void peer_memory_note_message(struct member_files *f, const struct raft_message *message)
{
    struct meta_peer sender = {.id = message->server_id};

    if (message->type == RAFT_APPEND_ENTRIES) {
        sender.term = message->append_entries.term;
    } else if (message->type == RAFT_APPEND_ENTRIES_RESULT) {
        sender.term = message->append_entries_result.term;
    } else if (message->type == RAFT_REQUEST_VOTE_RESULT && message->request_vote_result.vote_granted &&
               !message->request_vote_result.pre_vote) {
        sender.term = message->request_vote_result.term;
    } else {
        return;
    }
    meta_observe(f->meta, &sender);
}

void peer_memory_note_index(struct member_files *f, uint64_t id, uint64_t index)
{
    meta_observe(f->meta, &(struct meta_peer){
                              .id = id, .durable_index = index, .durable_term = log_term(f->log, index)});
}

struct meta_peer peer_memory_describe(const struct member_files *f)
{
    const struct meta_state *state = meta_state(f->meta);

    return (struct meta_peer){
        .id = state->node_id,
        .incarnation = state->incarnation,
        .boots = state->boots,
        .mark = state->marks[state->boots % META_MARKS],
        .term = f->status->term,
        .durable_index = f->status->applicable,
        .durable_term = log_term(f->log, f->status->applicable),
    };
}

static bool has_boot(const struct meta_state *own, const struct meta_peer *seen)
{
    return seen->boots <= own->boots && (seen->boots == 0 || own->boots - seen->boots >= META_MARKS ||
                                         own->marks[seen->boots % META_MARKS] == seen->mark);
}

static bool has_term_and_entry(const struct member_files *f, const struct meta_peer *seen)
{
    if (seen->term > f->status->term) {
        return false;
    }
    if (log_damaged(f->log)) {
        return true; /* other members supply the lost entries before this node votes again */
    }
    uint64_t entry_term = log_term(f->log, seen->durable_index); /* 0: compacted */
    return seen->durable_index <= log_durable(f->log) &&
           (entry_term == 0 || entry_term == seen->durable_term);
}

static bool has_passed(const struct peer_memory *m, uint64_t id)
{
    for (unsigned i = 0; i < m->count; i++) {
        if (m->passed[i] == id) {
            return true;
        }
    }
    return false;
}

/* This process keeps its mark, by which the members know it. */
static int outlive_copy(struct member_files *f, const struct meta_peer *copy, struct error *e)
{
    struct meta_state state = *meta_state(f->meta);
    uint32_t mark = state.marks[state.boots % META_MARKS];

    state.marks[copy->boots % META_MARKS] = copy->mark;
    state.boots = copy->boots + 1;
    state.marks[state.boots % META_MARKS] = mark;
    return meta_save(f->meta, &state, e);
}

int peer_memory_check(struct peer_memory *m, struct member_files *f, uint64_t from,
                      const struct meta_peer *seen, struct error *e)
{
    const struct meta_state *own = meta_state(f->meta);
    bool has_promises = has_term_and_entry(f, seen);

    if (seen->boots == META_SECOND_PROCESS) {
        return error_set(e, Q_CONFLICT,
                         "node %" PRIu64 " already runs elsewhere, as node %" PRIu64
                         " has checked: this directory is a copy, and does not start again. Leave the other "
                         "one alone. To move a node, stop it before you copy its directory",
                         own->node_id, from);
    }
    if (has_promises && has_boot(own, seen)) {
        if (!has_passed(m, from) && m->count < META_PEERS_MAX) {
            m->passed[m->count++] = from;
        }
        return 0;
    }
    if (has_promises && seen->boots > own->boots && has_passed(m, from)) {
        return outlive_copy(f, seen, e);
    }
    return error_set(e, Q_CONFLICT,
                     "the disk of node %" PRIu64 " is an old copy: " META_OLD_COPY " (node %" PRIu64
                     " saw boot %" PRIu64 ", term %" PRIu64 ", entry %" PRIu64 " of term %" PRIu64
                     "; the disk has boot %" PRIu64 ", term %" PRIu64 ", entry %" PRIu64 ")",
                     own->node_id, own->node_id, own->node_id, from, seen->boots, seen->term,
                     seen->durable_index, seen->durable_term, own->boots, f->status->term,
                     log_durable(f->log));
}
