#include "cluster/requests/leader_term.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/statement_error.h"
#include "storage/command/stream.h"

struct lookup {
    struct list link; /* in the caller's list */
    const struct context *context;
    struct replica_request *write, read;
    struct buf command; /* of READ */
    uint64_t term;      /* of this node, when READ began */
    void (*done)(struct replica_request *, const struct replica_answer *);
};

int leader_term_refuse(const struct context *c, const struct requester *requester, struct error *e)
{
    assert(leader_term_differs(c, requester));
    error_set(e, Q_CONFLICT,
              STREAM_DEPOSED_WORDS "%" PRIu64 " %s, the term is %" PRIu64 ": this write did nothing",
              requester->leader_term, requester->leader_term < c->raft->term ? "is over" : "has not begun",
              c->raft->term);
    error_because(e, REASON_DEPOSED, 0);
    return Q_CONFLICT;
}

int leader_term_check_leader(const struct context *c, const struct requester *requester, uint64_t leader,
                             struct error *e)
{
    if (requester->leader_term == 0 || !peers_is_previous_release(c->peers, leader)) {
        return 0;
    }
    error_set(e, Q_MISMATCH,
              "the leader, node %" PRIu64 ", runs release 0.6.0, which cannot enforce a leader term: upgrade "
              "that node, or transfer leadership",
              leader);
    error_because(e, REASON_OLD_MEMBER, 0);
    return Q_MISMATCH;
}

static bool has_key(const struct replica_request *write)
{
    return (write->decoded.flags & COMMAND_KEYED) != 0;
}

/* ROW has the stored response of the write's key. Appends it to the write's result, unless another request
 * has used the key. The second half of the hash covers the permissions, with which the response was made. */
static void put_replay(struct replica_request *write, struct cursor row)
{
    const uint8_t *own = write->decoded.key.request;
    struct value request = value_get(&row), index = value_get(&row), answer = value_get(&row);
    bool is_same = cursor_left(&request.bytes) == COMMAND_HASH_BYTES &&
                   memcmp(request.bytes.p, own, COMMAND_HASH_BYTES / 2) == 0;

    if (!is_same) {
        result_put_replay(&write->result, REPLAY_OTHER, (uint64_t)index.integer);
    } else if (answer.type != VALUE_BLOB || cursor_left(&answer.bytes) == 0 ||
               memcmp(request.bytes.p, own, COMMAND_HASH_BYTES) != 0) {
        result_put_replay(&write->result, REPLAY_NO_ANSWER, (uint64_t)index.integer);
    } else {
        result_put_replay(&write->result, REPLAY_ANSWER, (uint64_t)index.integer);
        buf_put_bytes(&write->result, answer.bytes.p, cursor_left(&answer.bytes));
    }
}

/* Fills the result of WRITE if the response of the lookup, READ, has its key. The first key creates the
 * table. Errors: Q_TIMEOUT if the lookup has failed; Q_NOMEM. */
static int find_key(struct replica_request *write, const struct replica_answer *read, struct error *e)
{
    struct result_sql item;
    struct cursor body;

    TRY(result_open(read->result, read->len, RESULT_SQL, &body, e));
    bool has_item = result_next_item(&body, &item);
    if (has_item && item.item == RESULT_STATEMENT_ERROR) {
        statement_error(e, item.text);
        has_item = e->reason == REASON_NO_SUCH_TABLE;
    } else if (has_item && result_next_row(&body)) {
        put_replay(write, body);
    }
    return has_item ? buf_check(&write->result, "the first result of the write", e)
                    : error_set(e, Q_TIMEOUT, "the results of earlier writes could not be read: try again");
}

static void lookup_free(struct lookup *l)
{
    list_remove(&l->link);
    buf_close(&l->command);
    free(l);
}

static void on_read(struct replica_request *read, const struct replica_answer *answer)
{
    struct lookup *l = CONTAINER_OF(read, struct lookup, read);
    struct replica_request *write = l->write;
    struct replica_answer outcome = {
        .error = answer->error, .index = answer->index, .served_by = answer->served_by};
    struct error e;

    buf_clear(&write->result);
    if (outcome.error.code == Q_OK && has_key(write) && find_key(write, answer, &e) != 0) {
        outcome.error = e;
    }
    outcome.result = write->result.data;
    outcome.len = write->result.len;
    bool is_missing = outcome.error.code == Q_OK && outcome.len == 0;
    if (is_missing && l->term != l->context->raft->term) {
        l->done(write, NULL);
    } else {
        if (is_missing) {
            leader_term_refuse(l->context, &write->requester, &outcome.error);
        }
        l->done(write, &outcome);
    }
    lookup_free(l);
}

static bool is_abandoned(const struct replica_request *read)
{
    const struct replica_request *write = CONTAINER_OF(read, const struct lookup, read)->write;

    return write->abandoned != NULL && write->abandoned(write);
}

/* A write without a key needs the read only if its term is ahead, because this node may merely lag. */
int leader_term_resolve(struct list *lookups, const struct request_sender *by, struct replica_request *write,
                        void (*done)(struct replica_request *, const struct replica_answer *),
                        struct error *e)
{
    static const char sql[] = "SELECT request, log_index, answer FROM quorate_answers WHERE key = ?";
    const struct value name = {.type = VALUE_BLOB,
                               .bytes = cursor_of(write->decoded.key.name, COMMAND_HASH_BYTES)};
    const struct context *c = by->context;
    uint64_t now = env_now_ms(c->env);

    assert(leader_term_differs(c, &write->requester));
    if (!has_key(write) && write->requester.leader_term < c->raft->term) {
        return leader_term_refuse(c, &write->requester, e);
    }
    struct lookup *l = malloc(sizeof *l);
    if (l == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a request");
    }
    *l = (struct lookup){
        .context = c, .write = write, .command.max = SIZE_MAX, .term = c->raft->term, .done = done};
    list_push(lookups, &l->link);
    command_put_sql(&l->command, COMMAND_SQL_QUERY, 0, 1);
    command_put_statement(&l->command, sql, sizeof sql - 1, 1);
    command_put_parameter(&l->command, "", 0, &name);
    if (buf_check(&l->command, "a request", e) != 0) {
        lookup_free(l);
        return (int)e->code;
    }
    l->read = (struct replica_request){.command = l->command.data,
                                       .len = l->command.len,
                                       .level = READ_LINEARIZABLE,
                                       .timeout_ms = write->deadline_ms > now ? write->deadline_ms - now : 1,
                                       .requester.is_patient = write->requester.is_patient,
                                       .only_index = !has_key(write),
                                       .finds_outcome = has_key(write),
                                       .abandoned = is_abandoned,
                                       .done = on_read};
    by->submit(by->context, &l->read);
    return 0;
}

void leader_term_forget(struct list *lookups)
{
    LIST_EACH_SAFE (lookups, item) {
        lookup_free(CONTAINER_OF(item, struct lookup, link));
    }
}
