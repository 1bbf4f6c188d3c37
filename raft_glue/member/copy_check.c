#include "raft_glue/member/copy_check.h"

#include <raft.h>

/* Returns the row of member ID, and adds it if necessary. NULL if the table is full. */
static struct copy_witness *witness_of(struct copy_check *k, uint64_t id)
{
    for (unsigned i = 0; i < k->count; i++) {
        if (k->others[i].id == id) {
            return &k->others[i];
        }
    }
    if (k->count == META_PEERS_MAX) {
        return NULL;
    }
    k->others[k->count].id = id;
    return &k->others[k->count++];
}

void copy_check_set_voters(struct copy_check *k, const struct raft_configuration *members, uint64_t self)
{
    unsigned other_voters = 0;

    k->knows_voters = true;
    for (const struct raft_server *s = members->servers; s < members->servers + members->n; s++) {
        if (s->role != RAFT_VOTER || s->id == self) {
            continue;
        }
        struct copy_witness *w = witness_of(k, s->id);
        if (w != NULL) {
            w->is_voter = true;
        }
        k->knows_voters = k->knows_voters && w != NULL;
        other_voters++;
    }
    k->is_suspect = k->is_suspect && other_voters > 0;
}

void copy_check_connected(struct copy_check *k, uint64_t id, uint64_t term)
{
    struct copy_witness *w = witness_of(k, id);

    if (w != NULL) {
        w->has_term = true;
    }
    k->term = term > k->term ? term : k->term;
}

void copy_check_note_leader(struct copy_check *k, const struct raft_message *message)
{
    uint64_t term = 0;

    if (message->type == RAFT_APPEND_ENTRIES) {
        term = message->append_entries.term;
    } else if (message->type == RAFT_INSTALL_SNAPSHOT) {
        term = message->install_snapshot.term;
    }
    if (term > k->leader_term) {
        k->leader = message->server_id;
        k->leader_term = term;
    }
}

void copy_check_confirm_leader(struct copy_check *k, uint64_t term)
{
    if (term == k->leader_term) {
        k->is_leader_confirmed = true;
        k->term = term > k->term ? term : k->term;
    }
}

bool copy_check_waits(const struct copy_check *k)
{
    bool has_all_terms = k->knows_voters;

    for (const struct copy_witness *w = k->others; w < k->others + k->count; w++) {
        has_all_terms = has_all_terms && (!w->is_voter || w->has_term);
    }
    return k->is_suspect && !has_all_terms && !k->is_leader_confirmed;
}

static struct log_position end_of_candidate(const struct raft_request_vote *request)
{
    return (struct log_position){request->last_log_term, request->last_log_index};
}

/* Only the first message of a leader counts, or the end would recede under load. That message continues after
 * all that this node has acknowledged to it, and an entry of its term follows all that earlier leaders have
 * committed. */
void copy_check_note_message(struct copy_check *k, const struct raft_message *message, uint64_t term)
{
    if (message->type == RAFT_REQUEST_VOTE) {
        struct copy_witness *w = witness_of(k, message->server_id);

        if (w != NULL) {
            w->has_end = true;
            w->end = end_of_candidate(&message->request_vote);
        }
    } else if (message->type == RAFT_APPEND_ENTRIES) {
        const struct raft_append_entries *a = &message->append_entries;
        uint64_t index = a->prev_log_index > a->leader_commit ? a->prev_log_index : a->leader_commit;

        if (a->term >= term && a->term > k->leader_end.term) {
            k->leader_end = (struct log_position){a->term, index};
        }
    }
}

static bool reaches(struct log_position end, struct log_position other)
{
    return end.term > other.term || (end.term == other.term && end.index >= other.index);
}

static bool is_complete(const struct copy_check *k, struct log_position end)
{
    bool reaches_all = k->knows_voters;

    for (const struct copy_witness *w = k->others; w < k->others + k->count; w++) {
        reaches_all = reaches_all && (!w->is_voter || (w->has_end && reaches(end, w->end)));
    }
    return reaches_all || (k->leader_end.term != 0 && reaches(end, k->leader_end));
}

bool copy_check_admits(const struct copy_check *k, const struct raft_message *message)
{
    if (!k->is_suspect) {
        return true;
    }
    if (message->type == RAFT_REQUEST_VOTE) {
        return is_complete(k, end_of_candidate(&message->request_vote));
    }
    return message->type != RAFT_REQUEST_VOTE_RESULT && message->type != RAFT_TIMEOUT_NOW;
}

void copy_check_poll(struct copy_check *k, struct log_position durable)
{
    k->is_suspect = k->is_suspect && !is_complete(k, durable);
}
