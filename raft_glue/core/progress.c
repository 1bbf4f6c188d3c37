#include "raft_glue/core/progress.h"

#include <assert.h>
#include <string.h>

#include "raft_glue/core/configuration.h"

void progress_reset(struct progress *p)
{
    memset(p->follower, 0, sizeof p->follower);
}

static struct follower *follower_find(struct progress *p, uint64_t id)
{
    for (unsigned i = 0; i < CONFIGURATION_SERVERS_MAX; i++) {
        if (p->follower[i].id == id) {
            return &p->follower[i];
        }
    }
    return NULL;
}

static void follower_restart(struct follower *follower, uint64_t next)
{
    follower->next = next;
    follower->end = follower->acked = next - 1;
    follower->repeat_from = 0;
    follower->in_flight = 0;
    follower->window = 1;
}

/* There are as many slots as members at most, so one slot is unused or belongs to a removed server. */
static struct follower *follower_add(struct progress *p, uint64_t id, uint64_t next)
{
    struct follower *follower = follower_find(p, 0);

    for (unsigned i = 0; follower == NULL && i < CONFIGURATION_SERVERS_MAX; i++) {
        if (configuration_find(&p->raft->configuration, p->follower[i].id) == NULL) {
            follower = &p->follower[i];
        }
    }
    assert(follower != NULL);
    *follower = (struct follower){.id = id};
    follower_restart(follower, next);
    return follower;
}

static bool has_pending(const struct follower *follower)
{
    return follower->next <= follower->end;
}

static bool is_in_flight(const struct follower *follower, uint64_t index)
{
    return index > follower->acked && index < follower->next;
}

static struct raft_message message_for(const struct progress *p, const struct follower *follower)
{
    struct raft_message m;

    memset(&m, 0, sizeof m);
    m.type = RAFT_APPEND_ENTRIES;
    m.server_id = follower->id;
    m.append_entries.term = p->raft->current_term;
    m.append_entries.leader_commit = p->raft->commit_index;
    m.append_entries.prev_log_index = follower->next - 1;
    m.append_entries.prev_log_term = follower->next == 1 ? 0 : log_term(p->log, follower->next - 1);
    return m;
}

/* True if the term of the entry before the message is still known, or there is no such entry. */
static bool has_prev_term(const struct raft_message *m)
{
    return m->append_entries.prev_log_index == 0 || m->append_entries.prev_log_term != 0;
}

/* How many of the pending entries the next message takes. */
static unsigned count_entries(struct progress *p, const struct follower *follower, uint64_t durable)
{
    uint64_t next = follower->next, from = next, bytes = log_bytes_from(p->log, from);

    while (
        next - from < MESSAGE_ENTRIES_MAX && next <= follower->end &&
        bytes - log_bytes_from(p->log, next) < p->message_bytes &&
        !guard_acts(p->guards, GUARD_CHGDUR, log_type(p->log, next) == LOG_CONFIGURATION && next > durable)) {
        next++;
    }
    return (unsigned)(next - from);
}

static void send(struct progress *p, struct follower *follower, uint64_t now_ms, const struct raft_message *m)
{
    follower->sent_ms = now_ms;
    follower->commit = m->append_entries.leader_commit;
    message_list_add(p->out, m);
}

/* A message can have one large entry. The follower keeps each entry in memory until it is durable. */
static bool window_has_room(const struct progress *p, const struct follower *follower)
{
    uint64_t first = follower->acked >= log_first(p->log) ? follower->acked + 1 : log_first(p->log);

    return follower->in_flight == 0 ||
           (follower->in_flight < follower->window &&
            (follower->next <= first ||
             log_bytes_from(p->log, first) - log_bytes_from(p->log, follower->next) < PROGRESS_BYTES));
}

/* Sends messages with entries while the window has room; returns how many. */
static unsigned send_pending(struct progress *p, struct follower *follower, uint64_t now_ms, uint64_t durable)
{
    bool member = configuration_find(&p->raft->configuration, follower->id) != NULL;
    unsigned messages = 0;

    assert(follower->window <= PROGRESS_MESSAGES);
    while (member && has_pending(follower) && window_has_room(p, follower)) {
        struct raft_message m = message_for(p, follower);
        unsigned n = has_prev_term(&m) ? count_entries(p, follower, durable) : 0;
        if (n == 0) {
            break;
        }
        m.append_entries.n_entries = n;
        follower->next += n;
        follower->last_indexes[follower->in_flight++] = follower->next - 1;
        send(p, follower, now_ms, &m);
        messages++;
    }
    return messages;
}

static void send_heartbeat(struct progress *p, struct follower *follower, uint64_t now_ms,
                           const struct raft_message *wanted)
{
    struct raft_message m = message_for(p, follower);

    if (!has_prev_term(&m)) {
        /* The log was compacted past this follower. Send libraft's message instead: the follower rejects it,
         * and libraft then sends a snapshot. */
        follower_restart(follower, wanted->append_entries.prev_log_index + 1);
        m = *wanted;
        m.append_entries.n_entries = 0;
    }
    send(p, follower, now_ms, &m);
}

void progress_forget(struct progress *p, uint64_t id)
{
    struct follower *follower = follower_find(p, id);

    if (follower != NULL && is_in_flight(follower, follower->repeat_from)) {
        uint64_t end = follower->end; /* libraft takes these for repeated, and may ignore the rejection */
        follower_restart(follower, follower->repeat_from);
        follower->end = end;
    } else if (follower != NULL) {
        follower->id = 0;
    }
}

void progress_append(struct progress *p, uint64_t now_ms, uint64_t durable,
                     const struct raft_message *message)
{
    const struct raft_append_entries *ae = &message->append_entries;
    struct follower *follower = follower_find(p, message->server_id);

    if (follower == NULL) {
        follower = follower_add(p, message->server_id, ae->prev_log_index + 1);
    } else if (is_in_flight(follower, ae->prev_log_index + 1)) {
        follower->repeat_from = ae->prev_log_index + 1;
    } else if (follower->end != ae->prev_log_index) {
        follower_restart(follower, ae->prev_log_index + 1);
    }
    uint64_t end = ae->prev_log_index + ae->n_entries;
    follower->end = end >= follower->next ? end : follower->next - 1;
    if (send_pending(p, follower, now_ms, durable) > 0) {
        return;
    }
    if (!has_pending(follower) || now_ms - follower->sent_ms >= p->heartbeat_ms / 2) {
        send_heartbeat(p, follower, now_ms, message);
    }
}

void progress_send_commit(struct progress *p, uint64_t now_ms, uint64_t id, uint64_t index)
{
    struct follower *follower = follower_find(p, id);

    if (follower == NULL || follower->commit >= index || has_pending(follower) ||
        configuration_find(&p->raft->configuration, id) == NULL) {
        return;
    }
    struct raft_message m = message_for(p, follower);
    if (has_prev_term(&m)) {
        send(p, follower, now_ms, &m);
    }
}

void progress_acked(struct progress *p, uint64_t from, uint64_t index)
{
    struct follower *follower = follower_find(p, from);
    uint64_t last = log_last(p->log);
    unsigned done = 0;

    if (index > last) {
        index = last; /* the tail of a longer log from an earlier term */
    }
    if (follower == NULL || index <= follower->acked) {
        return;
    }
    follower->acked = index;
    while (done < follower->in_flight && follower->last_indexes[done] <= index) {
        done++;
    }
    follower->in_flight -= done;
    memmove(follower->last_indexes, follower->last_indexes + done,
            follower->in_flight * sizeof follower->last_indexes[0]);
    follower->window = follower->window * 2 < PROGRESS_MESSAGES ? follower->window * 2 : PROGRESS_MESSAGES;
    if (follower->next <= index) {
        follower->next = index + 1;
    }
    if (follower->end < follower->next - 1) {
        follower->end = follower->next - 1;
    }
}

void progress_continue(struct progress *p, uint64_t now_ms, uint64_t durable)
{
    for (unsigned i = 0; i < CONFIGURATION_SERVERS_MAX; i++) {
        if (p->follower[i].id != 0) {
            send_pending(p, &p->follower[i], now_ms, durable);
        }
    }
}
