#include "cluster/requests/requests.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "cluster/context/command_version.h"
#include "cluster/directory/members.h"
#include "cluster/requests/large.h"
#include "cluster/requests/split.h"
#include "raft_glue/applier.h"
#include "storage/command/vacuum_statement.h"
#include "storage/functions/determinism.h"

enum request_counter {
    C_WRITES,
    C_READS_NONE,
    C_READS_WEAK,
    C_READS_LINEARIZABLE,
    C_FAILED_WRITES,
    C_FAILED_NONE,
    C_FAILED_WEAK,
    C_FAILED_LINEARIZABLE,
    C_FORWARDED,
    C_TIMEOUTS,
    C_REPLAYED,
    C_READS_ENDED,
    G_UNDER_WAY,
};

static const struct metric counter_table[REQUESTS_COUNTERS] = {
    [C_WRITES] = {METRIC_COUNTER, "quorate_requests_total", "kind=\"write\"", "Requests, by kind."},
    [C_READS_NONE] = {METRIC_COUNTER, "quorate_requests_total", "kind=\"read_none\"", ""},
    [C_READS_WEAK] = {METRIC_COUNTER, "quorate_requests_total", "kind=\"read_weak\"", ""},
    [C_READS_LINEARIZABLE] = {METRIC_COUNTER, "quorate_requests_total", "kind=\"read_linearizable\"", ""},
    [C_FAILED_WRITES] = {METRIC_COUNTER, "quorate_requests_failed_total", "kind=\"write\"",
                         "Requests that were refused, timed out or have an unknown outcome, by kind; without "
                         "errors of statements."},
    [C_FAILED_NONE] = {METRIC_COUNTER, "quorate_requests_failed_total", "kind=\"read_none\"", ""},
    [C_FAILED_WEAK] = {METRIC_COUNTER, "quorate_requests_failed_total", "kind=\"read_weak\"", ""},
    [C_FAILED_LINEARIZABLE] = {METRIC_COUNTER, "quorate_requests_failed_total", "kind=\"read_linearizable\"",
                               ""},
    [C_FORWARDED] = {METRIC_COUNTER, "quorate_requests_forwarded_total", NULL,
                     "Requests forwarded to the leader."},
    [C_TIMEOUTS] = {METRIC_COUNTER, "quorate_requests_timed_out_total", NULL,
                    "Requests that reached their deadline."},
    [C_REPLAYED] = {METRIC_COUNTER, "quorate_requests_replayed_total", NULL,
                    "Writes not repeated, because their idempotency key was used before."},
    [C_READS_ENDED] =
        {METRIC_COUNTER, "quorate_reads_ended_total", NULL,
         "Long reads that were ended, because the WAL reached its limit or snapshots needed the file."},
    [G_UNDER_WAY] = {METRIC_GAUGE, "quorate_requests_under_way", NULL,
                     "Requests that wait for their answer."},
};

static void route(struct replica_request *q);

static uint64_t applied(const struct requests *rs)
{
    return applier_position(rs->context->applier)->index;
}

/* All members know how a command comes in parts (storage/command/parts.h), and idempotency keys. */
static bool takes_parts(const struct requests *rs)
{
    return command_version_has(command_version_next(rs->context), ABILITY_PARTS);
}

/* Ending. */

static enum request_counter failures_of(const struct replica_request *q)
{
    return !q->reads               ? C_FAILED_WRITES
           : q->level == READ_NONE ? C_FAILED_NONE
           : q->level == READ_WEAK ? C_FAILED_WEAK
                                   : C_FAILED_LINEARIZABLE;
}

static void complete_request(struct replica_request *q)
{
    struct requests *rs = q->owner;
    struct buf result = q->result;

    if (q->answer.error.code != Q_OK && q->answer.error.code != Q_NOT_LEADER) { /* that is a redirect */
        metric_add(&rs->counters[failures_of(q)], 1);
    }
    rs->count--;
    metric_set(&rs->counters[G_UNDER_WAY], rs->count);
    buf_init(&q->result, 0);
    list_remove(&q->link);
    q->done(q, &q->answer); /* Q's memory is its owner's again */
    buf_close(&result);
}

static void requests_finish(struct replica_request *q)
{
    struct requests *rs = q->owner;
    q->phase = REQUEST_ANSWERED;
    list_remove(&q->link);
    if (rs->submitting) {
        list_push(&rs->answered, &q->link);
        env_timer_start(rs->context->env, rs->soon, 0);
    } else {
        complete_request(q);
    }
}

static void finish_error(struct replica_request *q, const struct error *why)
{
    const struct requests *rs = q->owner;
    struct error waits;

    if (why->code == Q_NO_LEADER && rs->context->waits_to_begin(rs->context, &waits)) {
        why = &waits;
    }
    q->answer = (struct replica_answer){.error = *why, .index = applied(rs)};
    if (why->code == Q_UNKNOWN && command_reads(q->decoded.op)) {
        /* What only reads has no outcome, also when it went through the log. */
        error_set(&q->answer.error, Q_TIMEOUT, "the read was not answered: try again");
    }
    requests_finish(q);
}

static void finish_because(struct replica_request *q, enum error_code code, int reason, const char *text)
{
    struct error why;

    error_set(&why, code, "%s", text);
    error_because(&why, reason, 0);
    finish_error(q, &why);
}

static void finish_code(struct replica_request *q, enum error_code code, const char *text)
{
    finish_because(q, code, 0, text);
}

void requests_tell(struct requests *rs)
{
    struct list mine;
    list_take(&mine, &rs->answered);
    while (!list_empty(&mine)) {
        complete_request(CONTAINER_OF(mine.next, struct replica_request, link));
    }
}

static void on_soon(void *owner)
{
    requests_tell(owner);
}

/* Reading. */

/* A statement has the time that its request has left, or less if the client says so. */
static uint64_t time_left_ms(const struct replica_request *q)
{
    uint64_t now = env_now_ms(q->owner->context->env);
    uint64_t left = q->deadline_ms > now ? q->deadline_ms - now : 1;

    return q->sql_timeout_ms > 0 && q->sql_timeout_ms < left ? q->sql_timeout_ms : left;
}

static void read_on_thread(struct env_work *work)
{
    struct replica_request *q = CONTAINER_OF(work, struct replica_request, work);
    struct error e;

    q->decoded.spill = q->spill;
    int rv = store_read(q->owner->context->store, &q->decoded, time_left_ms(q), work->brief_ms, &q->result,
                        &q->answer.index, &e);

    if (rv == Q_BUSY && work->brief_ms > 0) {
        work->again = true;
    } else if (rv != 0) {
        q->answer.error = e;
    } else if (q->format != NULL) {
        q->format(q, q->result.data, q->result.len);
    } else {
        q->answer.result = q->result.data;
        q->answer.len = q->result.len;
    }
}

static bool may_answer(const struct requests *rs, struct error *why)
{
    return rs->may_answer(rs->context, why);
}

static void read_done(struct env_work *work)
{
    struct replica_request *q = CONTAINER_OF(work, struct replica_request, work);
    struct error why;

    if (q->answer.error.code == Q_SQL) {
        metric_add(&q->owner->counters[C_READS_ENDED], 1);
    }
    if (may_answer(q->owner, &why)) {
        requests_finish(q);
    } else {
        finish_error(q, &why); /* found out while it was read */
    }
}

static void start_reading(struct replica_request *q)
{
    struct requests *rs = q->owner;
    struct error why;

    list_remove(&q->link);
    list_push(&rs->under_way, &q->link);
    if (!may_answer(rs, &why)) {
        finish_error(q, &why);
        return;
    }
    if (q->only_index) {
        q->answer.index = applied(rs);
        requests_finish(q);
        return;
    }
    q->phase = REQUEST_READING;
    q->work = (struct env_work){.run = read_on_thread, .done = read_done, .thread = ENV_READER};
    env_run(rs->context->env, &q->work);
}

/* A node that is behind. */

/* For how long something that the leader has committed is not applied here. */
static uint64_t behind_ms(const struct requests *rs)
{
    return applied(rs) < rs->goal ? env_now_ms(rs->context->env) - rs->goal_ms : 0;
}

static void note_goal(struct requests *rs)
{
    uint64_t commit = consensus_leader_commit(rs->context->consensus);

    if (applied(rs) >= rs->goal || commit < rs->goal) {
        rs->goal = commit;
        rs->goal_ms = env_now_ms(rs->context->env);
    }
}

/* A moment without room is normal: the ballast is given up then. */
static bool waits_for_room(const struct requests *rs)
{
    return (applier_lacks_room(rs->context->applier) || consensus_lacks_room(rs->context->consensus)) &&
           behind_ms(rs) >= REQUESTS_BEHIND_MS;
}

/* A leader that applies a long write stays ready: no other node is further. */
const char *requests_why_behind(const struct requests *rs)
{
    if (waits_for_room(rs)) {
        return "its disk has no room for them";
    }
    bool follows = consensus_role(rs->context->consensus) != CONSENSUS_LEADER;
    return follows && behind_ms(rs) >= REQUESTS_FAR_BEHIND_MS ? "it is still receiving or applying them"
                                                              : NULL;
}

static void read_at(struct replica_request *q, uint64_t index);

static void leader_has_read(struct rpc_call *call, const struct rpc_reply *reply)
{
    struct replica_request *q = CONTAINER_OF(call, struct replica_request, call);

    if (reply->error.code == Q_OK) {
        q->answer = (struct replica_answer){
            .result = reply->result, .len = reply->len, .index = reply->index, .served_by = call->to};
        requests_finish(q);
    } else if (reply->error.code == Q_SQL) {
        finish_error(q, &reply->error);
    } else {
        read_at(q, q->answer.index); /* such as a result that is too large for a reply */
    }
}

/* False: Q stays as it is. */
static bool send_to_leader(struct replica_request *q)
{
    struct requests *rs = q->owner;
    uint64_t leader = consensus_leader(rs->context->consensus), now = env_now_ms(rs->context->env);
    struct buf body = {.max = REQUESTS_WHOLE_MAX};
    struct error why;

    if (q->sent_to_leader || q->only_here || q->only_index || leader == 0 || leader == rs->context->id ||
        now >= q->deadline_ms || !command_version_has(command_version_next(rs->context), ABILITY_READ_HELP) ||
        !may_answer(rs, &why)) {
        return false;
    }
    buf_put_u8(&body, (uint8_t)q->level);
    buf_put_u64(&body, q->deadline_ms - now);
    buf_put_u64(&body, q->sql_timeout_ms);
    buf_put_bytes(&body, q->command, q->len);
    q->sent_to_leader = true;
    q->call.done = leader_has_read;
    bool sent = body.failed == Q_OK &&
                rpc_send(rs->context->rpc, leader, RPC_QUERY, 0, body.data, body.len, &q->call);
    buf_close(&body);
    if (sent) {
        q->phase = REQUEST_ASKING_LEADER;
        q->index_deadline_ms =
            q->deadline_ms + REQUESTS_WITHDRAW_MS; /* the leader says "query timeout" first */
        list_remove(&q->link);
        list_push(&rs->under_way, &q->link);
    }
    return sent;
}

/* Q is CATCHING_UP: it does not go on waiting for a node that is behind, if there is a way. */
static void help_waiting(struct replica_request *q)
{
    const struct requests *rs = q->owner;
    struct error why;

    if (behind_ms(rs) >= REQUESTS_BEHIND_MS && !send_to_leader(q) && waits_for_room(rs)) {
        error_set(&why, Q_BUSY,
                  "node %" PRIu64
                  " cannot apply the latest writes because its disk is full: free room there, ask "
                  "another node, or read at level none",
                  rs->context->id);
        finish_error(q, &why);
    }
}

/* The answer must not be older than INDEX. */
static void read_at(struct replica_request *q, uint64_t index)
{
    struct requests *rs = q->owner;
    if (applied(rs) >= index) {
        start_reading(q);
        return;
    }
    q->phase = REQUEST_CATCHING_UP;
    q->answer.index = index;
    list_remove(&q->link);
    list_push(&rs->catching_up, &q->link);
    applier_need(rs->context->applier, index);
    help_waiting(q);
}

void requests_advanced(struct requests *rs)
{
    uint64_t index = applied(rs);

    rs->advanced_ms = env_wall_ms(rs->context->env);
    LIST_EACH_SAFE (&rs->catching_up, item) {
        struct replica_request *q = CONTAINER_OF(item, struct replica_request, link);
        if (q->answer.index <= index) {
            start_reading(q);
        }
    }
}

/* Nothing was done. An election takes moments, and a client that waits for it notices nothing. */
static void no_leader(struct replica_request *q)
{
    struct requests *rs = q->owner;
    uint64_t now = env_now_ms(rs->context->env);

    q->seek_until_ms =
        q->seek_until_ms != 0 ? q->seek_until_ms : now + 2 * (uint64_t)rs->context->config->election_ms;
    if (now >= q->seek_until_ms) {
        finish_code(q, Q_NO_LEADER, "leader not found");
        return;
    }
    q->phase = REQUEST_SEEKING;
    list_remove(&q->link);
    list_push(&rs->seeking, &q->link);
}

/* ASKED did nothing because it does not lead: go where the leader is now, if that is somewhere else. */
static void follow_leader(struct replica_request *q, uint64_t asked)
{
    uint64_t leader = consensus_leader(q->owner->context->consensus);
    if (leader == 0 || leader == asked) {
        no_leader(q);
    } else {
        route(q);
    }
}

/* Asking for the index. A node that has nothing else to do reads meanwhile, for a moment. That early result
 * is the answer if it is not older than the index. */

static void give_up_requests(struct replica_request *q);

static void drop_early_result(struct replica_request *q)
{
    q->early.index = 0;
    buf_clear(&q->result);
}

static void take_index(struct replica_request *q, uint64_t index)
{
    struct error why;

    if (q->early.index == 0 || q->early.index < index || !may_answer(q->owner, &why)) {
        drop_early_result(q);
        read_at(q, index);
        return;
    }
    q->answer.index = q->early.index;
    q->answer.result = q->result.data;
    q->answer.len = q->result.len;
    requests_finish(q);
}

static void read_early_on_thread(struct env_work *work)
{
    struct replica_request *q = CONTAINER_OF(work, struct replica_request, work);
    struct error ignored;

    q->decoded.spill = q->spill;
    if (work->brief_ms > 0 || /* that thread must not be held up */
        store_try_read(q->owner->context->store, &q->decoded, time_left_ms(q), REQUESTS_EARLY_MS, &q->result,
                       &q->early.index, &ignored) != 0) {
        q->early.index = 0;
    }
}

static void early_read_done(struct env_work *work)
{
    struct replica_request *q = CONTAINER_OF(work, struct replica_request, work);
    struct error why;

    q->phase = q->early.asking;
    if (q->early.answered && q->early.needed != 0) {
        take_index(q, q->early.needed);
    } else if (q->early.answered) {
        drop_early_result(q);
        route(q);
    } else if (requests_check(q->owner->context, &why) != 0) {
        give_up_requests(q);
    }
}

static void read_early(struct replica_request *q)
{
    struct requests *rs = q->owner;
    struct error why;

    if (rs->count == 1 && !q->early.begun && q->format == NULL && !q->only_index && may_answer(rs, &why) &&
        applied(rs) >= consensus_commit(rs->context->consensus)) {
        q->early.begun = true;
        q->early.asking = q->phase;
        q->phase = REQUEST_READING;
        q->work =
            (struct env_work){.run = read_early_on_thread, .done = early_read_done, .thread = ENV_READER};
        env_run(rs->context->env, &q->work);
    }
}

/* The answer of node BY. False: it has no index, and the caller decides how Q goes on. */
static bool take_answer(struct replica_request *q, uint64_t by, bool has_index, uint64_t index)
{
    q->answer.served_by = by;
    if (q->phase == REQUEST_READING) {
        q->early.answered = true;
        q->early.needed = has_index ? index : 0;
        return true;
    }
    if (has_index) {
        take_index(q, index);
    } else {
        drop_early_result(q);
    }
    return has_index;
}

static void asked_here(struct consensus_read *read, uint64_t index, const struct error *failed)
{
    struct replica_request *q = CONTAINER_OF(read, struct replica_request, asking);
    if (!take_answer(q, q->owner->context->id, failed == NULL, index)) {
        route(q);
    }
}

static void asked_leader(struct rpc_call *call, const struct rpc_reply *answer)
{
    struct replica_request *q = CONTAINER_OF(call, struct replica_request, call);
    if (take_answer(q, call->to, answer->error.code == Q_OK, answer->index)) {
        return;
    }
    if (error_lacks_leader(answer->error.code)) {
        follow_leader(q, call->to);
    } else {
        finish_error(q, &answer->error);
    }
}

/* From the leader's taking to the applying here of the last entry that was applied; 0 if all that is known to
 * be committed is applied. */
static uint64_t lag_us(const struct requests *rs)
{
    const struct store_position *at = applier_position(rs->context->applier);
    uint64_t applied_ms = rs->advanced_ms != 0 ? rs->advanced_ms : env_wall_ms(rs->context->env);
    bool behind = at->index < consensus_commit(rs->context->consensus) && applied_ms > at->time_ms;

    return behind ? (applied_ms - at->time_ms) * 1000 : 0;
}

static bool is_stale(const struct replica_request *q)
{
    const struct requests *rs = q->owner;
    return q->freshness_us != 0 && (context_leader_contact_us(rs->context) > q->freshness_us ||
                                    (q->freshness_strict && lag_us(rs) > q->freshness_us));
}

static void route_read(struct replica_request *q)
{
    struct requests *rs = q->owner;
    struct consensus *consensus = rs->context->consensus;
    uint64_t leader = consensus_leader(consensus);
    bool leads = consensus_role(consensus) == CONSENSUS_LEADER;

    if (q->level == READ_NONE) {
        metric_add(&rs->counters[C_READS_NONE], 1);
        if (!leads && is_stale(q)) {
            finish_because(q, Q_CONFLICT, REASON_STALE_READ, "stale read");
            return;
        }
        q->answer.served_by = rs->context->id;
        start_reading(q);
    } else if (leads && q->level == READ_WEAK) {
        metric_add(&rs->counters[C_READS_WEAK], 1);
        q->answer.served_by = rs->context->id;
        read_at(q, consensus_commit(consensus));
    } else if (leads) {
        metric_add(&rs->counters[C_READS_LINEARIZABLE], 1);
        q->phase = REQUEST_ASKING_HERE;
        q->asking.done = asked_here;
        consensus_read(consensus, &q->asking);
        read_early(q);
    } else if (q->only_here) {
        finish_code(q, leader ? Q_NOT_LEADER : Q_NO_LEADER,
                    leader ? "this node does not lead" : "leader not found");
    } else {
        enum rpc_kind kind = q->level == READ_WEAK ? RPC_READ_WEAK : RPC_READ_LINEARIZABLE;
        bool says_term = kind == RPC_READ_LINEARIZABLE &&
                         command_version_has(command_version_next(rs->context), ABILITY_READ_HELP);
        uint8_t term[8];

        metric_add(&rs->counters[q->level == READ_WEAK ? C_READS_WEAK : C_READS_LINEARIZABLE], 1);
        q->phase = REQUEST_ASKING_LEADER;
        q->call.done = asked_leader;
        put_le64(term, consensus_term(consensus));
        if (leader == 0 ||
            !rpc_send(rs->context->rpc, leader, kind, 0, term, says_term ? sizeof term : 0, &q->call)) {
            no_leader(q);
            return;
        }
        metric_add(&rs->counters[C_FORWARDED], 1);
        read_early(q);
    }
}

/* Writing. */

/* Whether a strong read has no result since that is too large, or did not come back from the leader. */
static bool reads_again(const struct replica_request *q, const struct error *error, struct cursor result)
{
    struct error why = *error, ignored;
    enum result_kind kind;

    if (q->spill == NULL || !q->only_reads || q->level != READ_STRONG) {
        return false;
    }
    if (why.code == Q_OK) {
        result_decode(&result, &kind, &why, &ignored);
    }
    return why.code == Q_TOO_BIG || why.code == Q_UNKNOWN;
}

/* ERROR Q_OK: RESULT is that of the write. */
static void end_write(struct replica_request *q, const struct error *error, const uint8_t *result, size_t n,
                      uint64_t index, uint64_t served_by)
{
    struct cursor first = cursor_of(result, n);

    if (reads_again(q, error, first)) {
        q->level = READ_LINEARIZABLE;
        q->reads = true;
        route(q);
        return;
    }
    if (error->code != Q_OK) {
        finish_error(q, error);
        return;
    }
    q->answer = (struct replica_answer){
        .result = result, .len = n, .index = index, .logged = true, .served_by = served_by};
    if ((q->decoded.flags & COMMAND_KEYED) != 0 &&
        result_open_replay(&first, &q->answer.replay, &q->answer.index, &q->answer.error)) {
        q->answer.result = first.p;
        q->answer.len = cursor_left(&first);
        metric_add(&q->owner->counters[C_REPLAYED], 1);
    }
    requests_finish(q);
}

static void written(struct trials_command *command, const struct batcher_answer *answer)
{
    struct replica_request *q = CONTAINER_OF(command, struct replica_request, writing);

    if (answer->error.code == Q_NOT_LEADER) {
        route(q); /* nothing was done: try where the leader is now */
    } else {
        end_write(q, &answer->error, answer->result, answer->len, answer->index, q->owner->context->id);
    }
}

static void forwarded(struct rpc_call *call, const struct rpc_reply *answer)
{
    struct replica_request *q = CONTAINER_OF(call, struct replica_request, call);

    if (answer->error.code == Q_NOT_LEADER && q->withdrawn) {
        finish_code(q, Q_TIMEOUT, "the request waited too long: nothing was done");
    } else if (answer->error.code == Q_NOT_LEADER) {
        follow_leader(q, call->to);
    } else {
        end_write(q, &answer->error, answer->result, answer->len, answer->index, call->to);
    }
}

static void came_in_parts(struct replica_request *q, const struct replica_answer *answer)
{
    end_write(q, &answer->error, answer->result, answer->len, answer->index, answer->served_by);
}

/* What one command may have in an entry of the log. */
static size_t whole_max(const struct requests *rs)
{
    size_t max = consensus_entry_max(rs->context->consensus) - BATCH_HEADER_BYTES - 4;

    return max < REQUESTS_WHOLE_MAX ? max : REQUESTS_WHOLE_MAX;
}

bool requests_need_parts(const struct requests *rs, const struct command *command, size_t len)
{
    return command->op != COMMAND_LOAD &&
           (len > whole_max(rs) || command->statements > COMMAND_STATEMENTS_ENTRY_MAX);
}

static bool is_large(const struct replica_request *q)
{
    return requests_need_parts(q->owner, &q->decoded, q->len);
}

int requests_send_in_parts(struct requests *rs, struct replica_request *whole,
                           void (*done)(struct replica_request *, const struct replica_answer *),
                           struct error *e)
{
    return large_send(&rs->large, &rs->sender, whole, whole_max(rs) / 2, done, e);
}

/* What no database may have: else every node would write it first, and refuse it then. */
static bool has_too_large_value(const struct command *command)
{
    struct cursor next = command->statement, name;
    bool found = command->op == COMMAND_KV_PUT && cursor_left(&command->kv.value) > DETERMINISM_LENGTH_MAX;

    for (uint32_t i = 0; command_is_sql(command->op) && i < command->statements && !found; i++) {
        struct command_sql one = command_statement(&next);

        found = cursor_left(&one.sql) > DETERMINISM_LENGTH_MAX;
        for (uint32_t k = 0; k < one.parameters && !found; k++) {
            struct value v = command_parameter(&one.parameter, &name);
            found = (v.type == VALUE_TEXT || v.type == VALUE_BLOB) &&
                    cursor_left(&v.bytes) > DETERMINISM_LENGTH_MAX;
        }
    }
    return found;
}

static void submit_part(void *ctx, struct replica_request *request)
{
    requests_submit(((struct context *)ctx)->requests, request);
}

/* One part after the other. */
static void send_split(struct replica_request *q)
{
    struct error e;

    q->phase = REQUEST_IN_PARTS;
    if (split_send(&q->owner->splits, &q->owner->sender, q, whole_max(q->owner) / 2, came_in_parts, &e) !=
        0) {
        finish_error(q, &e);
    }
}

/* False: it goes as it is after all. */
static bool send_in_parts(struct replica_request *q)
{
    const struct requests *rs = q->owner;
    struct error e;

    if (split_may(&q->decoded) && q->decoded.statements > 1) {
        send_split(q);
        return true;
    }
    if (!takes_parts(rs)) {
        if (q->decoded.statements <= COMMAND_STATEMENTS_ENTRY_MAX) {
            return false;
        }
        finish_because(q, Q_TOO_BIG, REASON_OLD_MEMBER,
                       "so many statements need all members of the cluster to run this release");
        return true;
    }
    q->phase = REQUEST_IN_PARTS;
    if (requests_send_in_parts(q->owner, q, came_in_parts, &e) != 0) {
        finish_error(q, &e);
    }
    return true;
}

static bool forward_command(struct replica_request *q, uint64_t leader)
{
    const struct requests *rs = q->owner;
    uint64_t now = env_now_ms(rs->context->env), left = q->deadline_ms > now ? q->deadline_ms - now : 1;

    left = takes_parts(rs) || q->version_0 ? left : 0; /* the leader knows the rules that came with this */
    return rpc_send(rs->context->rpc, leader, q->version_0 ? RPC_COMMAND_VERSION_0 : RPC_COMMAND, left,
                    q->command, q->len, &q->call);
}

/* False: it is answered. */
static bool may_be_dry(struct replica_request *q)
{
    bool known = takes_parts(q->owner);

    if (!known) {
        finish_because(q, Q_BUSY, REASON_OLD_MEMBER,
                       "a dry run needs all members of the cluster to run this release: nothing was done");
    } else if (is_large(q)) {
        finish_code(q, Q_TOO_BIG, "this request is too large for a dry run: nothing was done");
    }
    return known && !is_large(q);
}

/* The rules of the cluster may only be unknown here, as in its first seconds. True: Q waits, or has failed
 * for lack of a leader. */
static bool waits_for_version(struct replica_request *q, uint64_t leader)
{
    const struct context *c = q->owner->context;
    bool has_time = q->seek_until_ms == 0 || env_now_ms(c->env) < q->seek_until_ms;
    bool waits = !takes_parts(q->owner) && (leader == 0 || (has_time && command_version_is_unknown(c)));

    if (waits) {
        no_leader(q);
    }
    return waits;
}

static void route_write(struct replica_request *q)
{
    struct requests *rs = q->owner;
    uint64_t leader = consensus_leader(rs->context->consensus);
    struct error e;

    if (((q->decoded.flags & (COMMAND_KEYED | COMMAND_DRY)) != 0 || is_large(q)) &&
        waits_for_version(q, leader)) {
        return;
    }
    if ((q->decoded.flags & COMMAND_KEYED) != 0 && !takes_parts(rs)) {
        finish_because(q, Q_BUSY, REASON_OLD_MEMBER,
                       "idempotency keys need all members of the cluster to run this release: nothing "
                       "was done");
        return;
    }
    if (q->version_0 && takes_parts(rs)) {
        finish_code(q, Q_BUSY, BATCHER_OTHER_VERSION);
        return;
    }
    if ((q->decoded.flags & COMMAND_DRY) != 0 && !may_be_dry(q)) {
        return;
    }
    if (q->len > DETERMINISM_LENGTH_MAX && has_too_large_value(&q->decoded)) {
        finish_code(q, Q_TOO_BIG, "a value or statement has more than 64 MiB, the limit: nothing was done");
        return;
    }
    if (is_large(q) && send_in_parts(q)) {
        return;
    }
    metric_add(&rs->counters[C_WRITES], 1);
    q->writing = (struct trials_command){.bytes = q->command,
                                         .len = q->len,
                                         .deadline_ms = q->deadline_ms,
                                         .version_0 = q->version_0,
                                         .done = written};
    q->phase = REQUEST_WRITING;
    int rv = trials_push(rs->context->trials, &q->writing, &q->decoded, &e);
    if (rv == 0) {
        return;
    }
    if (rv != Q_NOT_LEADER) {
        finish_error(q, &e);
    } else if (leader == 0 || leader == rs->context->id) {
        no_leader(q);
    } else if (q->only_here) {
        finish_code(q, Q_NOT_LEADER, "this node does not lead");
    } else if (q->version_0 && !command_version_has_announced(rs->context->versions, leader)) {
        finish_because(
            q, Q_BUSY, REASON_OLD_MEMBER,
            "the leader runs the first release, which knows no accounts: upgrade it; nothing was done");
    } else {
        q->phase = REQUEST_FORWARDED;
        q->call.done = forwarded;
        if (!forward_command(q, leader)) {
            no_leader(q);
            return;
        }
        metric_add(&rs->counters[C_FORWARDED], 1);
    }
}

bool requests_may_read(const struct requests *rs)
{
    struct error ignored;

    return requests_check(rs->context, &ignored) == 0 && may_answer(rs, &ignored);
}

int requests_check(const struct context *c, struct error *e)
{
    TRY(context_check(c, e));
    if (consensus_removed(c->consensus)) {
        return members_refuse_removed(c->id, e);
    }
    if (consensus_superseded(c->consensus)) {
        return error_set(e, Q_NO_LEADER, "leader not found");
    }
    if (consensus_recovering(c->consensus)) {
        return error_set(e, Q_BUSY,
                         "this node recovers: its log is damaged and is being repaired from the others");
    }
    return 0;
}

static void route(struct replica_request *q)
{
    struct error why;

    if (requests_check(q->owner->context, &why) != 0) {
        finish_error(q, &why);
    } else if (q->reads && (q->level == READ_NONE || !q->owner->leader_reads(q->owner->context))) {
        route_read(q);
    } else {
        route_write(q);
    }
}

static void classify_on_thread(struct env_work *work)
{
    struct replica_request *q = CONTAINER_OF(work, struct replica_request, work);
    q->only_reads = store_is_read_only(q->owner->context->store, &q->decoded);
    q->reads = q->only_reads && q->level != READ_STRONG;
}

static void classified(struct env_work *work)
{
    route(CONTAINER_OF(work, struct replica_request, work));
}

void requests_submit(struct requests *rs, struct replica_request *q)
{
    bool submitting = rs->submitting; /* a request in parts submits from anywhere */
    bool is_decoded = q->is_decoded;
    struct error e;

    q->is_decoded = false;
    q->owner = rs;
    q->answer = (struct replica_answer){.error.code = Q_OK};
    q->deadline_ms = env_now_ms(rs->context->env) + q->timeout_ms;
    q->index_deadline_ms =
        q->index_timeout_ms != 0 && q->index_timeout_ms < q->timeout_ms && q->level == READ_LINEARIZABLE
            ? env_now_ms(rs->context->env) + q->index_timeout_ms
            : q->deadline_ms;
    q->seek_until_ms = 0;
    q->sent_to_leader = false;
    memset(&q->early, 0, sizeof q->early);
    q->withdrawn = q->reads = q->only_reads = false;
    buf_init(&q->result, rs->context->config->result_max + 64);
    list_init(&q->link);
    list_push(&rs->under_way, &q->link);
    rs->count++;
    metric_set(&rs->counters[G_UNDER_WAY], rs->count);

    rs->submitting = true;
    if (context_check(rs->context, &e) != 0 ||
        (!is_decoded && command_decode(q->command, q->len, &q->decoded, &e) != 0)) {
        finish_error(q, &e);
    } else if (q->decoded.op == COMMAND_MEMBER) {
        finish_code(q, Q_INVALID, "a change of members is no client command");
    } else if ((q->decoded.flags & COMMAND_DRY) == 0 && vacuum_statement_works(&q->decoded)) {
        send_split(q);
    } else if (q->decoded.op == COMMAND_SQL_REQUEST && (q->level != READ_STRONG || q->spill != NULL)) {
        q->phase = REQUEST_CLASSIFY;
        q->work = (struct env_work){.run = classify_on_thread, .done = classified, .thread = ENV_REQUEST};
        env_run(rs->context->env, &q->work);
    } else {
        q->only_reads = command_reads(q->decoded.op);
        q->reads = q->only_reads && q->level != READ_STRONG;
        route(q);
    }
    rs->submitting = submitting;
}

/* Deadlines. */

static bool can_be_ended(const struct replica_request *q)
{
    return q->phase != REQUEST_CLASSIFY && q->phase != REQUEST_READING && q->phase != REQUEST_IN_PARTS &&
           q->phase != REQUEST_ANSWERED;
}

/* Of a write on its way to its end; of a read until it runs. */
static uint64_t deadline_of(const struct replica_request *q)
{
    return q->reads ? q->index_deadline_ms : q->deadline_ms;
}

/* Takes it back from the batcher or the leader, and says in RET_WHY what that means for the client. */
static void withdraw(struct replica_request *q, struct error *ret_why)
{
    switch (q->phase) {
    case REQUEST_WRITING: trials_give_up(&q->writing, ret_why); return;
    case REQUEST_FORWARDED:
        rpc_forget(&q->call);
        error_set(ret_why, Q_UNKNOWN,
                  "the leader did not answer in time: the outcome is unknown, the write may still be done");
        return;
    case REQUEST_ASKING_HERE:
        consensus_forget(&q->asking);
        error_set(ret_why, Q_TIMEOUT, "no majority confirmed the leader in time");
        return;
    case REQUEST_ASKING_LEADER:
        rpc_forget(&q->call);
        error_set(ret_why, Q_TIMEOUT, "the leader did not answer in time");
        return;
    case REQUEST_SEEKING: error_set(ret_why, Q_NO_LEADER, "leader not found"); return;
    case REQUEST_CATCHING_UP:
    case REQUEST_CLASSIFY:
    case REQUEST_READING:
    case REQUEST_IN_PARTS:
    case REQUEST_ANSWERED: error_set(ret_why, Q_TIMEOUT, "this node is too far behind the leader"); return;
    }
}

static void expire(struct replica_request *q)
{
    struct error why;

    if (q->phase == REQUEST_FORWARDED && !q->withdrawn) {
        rpc_withdraw(q->owner->context->rpc, &q->call);
        q->withdrawn = true;
        q->deadline_ms = env_now_ms(q->owner->context->env) + REQUESTS_WITHDRAW_MS;
        return;
    }
    metric_add(&q->owner->counters[C_TIMEOUTS], 1);
    withdraw(q, &why);
    finish_error(q, &why);
}

/* This node is stopping, or was removed. */
static void give_up_requests(struct replica_request *q)
{
    struct error left, why;

    withdraw(q, &left);
    requests_check(q->owner->context, &why);
    if (left.code == Q_UNKNOWN) {
        error_wrap(&left, "%s", why.text);
    }
    finish_error(q, left.code == Q_UNKNOWN ? &left : &why);
}

/* Whether the client of Q has left, and it can be taken back with certainty, or the leader be asked to. */
static bool is_for_nobody(const struct replica_request *q)
{
    bool begun = q->phase == REQUEST_WRITING && trials_has_begun(&q->writing);

    return !begun && !q->withdrawn && q->abandoned != NULL && q->abandoned(q);
}

/* Ends with END what is past its deadline at NOW, or abandoned, and can be ended. Answers are told after the
 * walk, so that their callbacks cannot disturb it. */
static void end_all(struct requests *rs, uint64_t now, void (*end)(struct replica_request *q))
{
    struct list *const lists[] = {&rs->under_way, &rs->catching_up, &rs->seeking};

    rs->submitting = true;
    for (unsigned i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        LIST_EACH_SAFE (lists[i], item) {
            struct replica_request *q = CONTAINER_OF(item, struct replica_request, link);
            if (can_be_ended(q) && (now >= deadline_of(q) || is_for_nobody(q))) {
                end(q);
            }
        }
    }
    rs->submitting = false;
}

/* Those that seek a leader look again; each is looked at once. */
static void seek(struct requests *rs)
{
    struct list mine, *link;

    list_take(&mine, &rs->seeking);
    while ((link = list_pop(&mine)) != NULL) {
        list_push(&rs->under_way, link);
        route(CONTAINER_OF(link, struct replica_request, link));
    }
}

void requests_tick(struct requests *rs)
{
    if (consensus_removed(rs->context->consensus)) {
        requests_give_up(rs); /* no member answers this node any more */
    }
    end_all(rs, env_now_ms(rs->context->env), expire);
    rs->submitting = true; /* no answer comes while those that wait are walked through */
    split_tick(&rs->splits);
    seek(rs);
    note_goal(rs);
    LIST_EACH_SAFE (&rs->catching_up, item) {
        help_waiting(CONTAINER_OF(item, struct replica_request, link));
    }
    rs->submitting = false;
}

void requests_give_up(struct requests *rs)
{
    end_all(rs, UINT64_MAX, give_up_requests);
}

/* Life. */

int requests_open(struct requests *rs, struct error *e)
{
    list_init(&rs->under_way);
    list_init(&rs->catching_up);
    list_init(&rs->seeking);
    list_init(&rs->answered);
    list_init(&rs->large);
    list_init(&rs->splits);
    rs->sender = (struct request_sender){.context = rs->context, .submit = submit_part, .vacuum = rs->vacuum};
    memcpy(rs->counters, counter_table, sizeof counter_table);
    rs->soon = env_timer_new(rs->context->env, on_soon, rs);
    return rs->soon != NULL ? 0 : error_set(e, Q_NOMEM, "out of memory for requests");
}

static void drop_results(struct list *requests)
{
    LIST_EACH (requests, item) {
        buf_close(&CONTAINER_OF(item, struct replica_request, link)->result);
    }
}

void requests_close(struct requests *rs)
{
    if (rs->soon == NULL) {
        return;
    }
    drop_results(&rs->under_way);
    drop_results(&rs->catching_up);
    drop_results(&rs->seeking);
    drop_results(&rs->answered);
    large_forget(&rs->large);
    split_forget(&rs->splits);
    env_timer_free(rs->context->env, rs->soon);
}

bool requests_idle(const struct requests *rs)
{
    return rs->count == 0;
}

void requests_count_read(struct requests *rs)
{
    metric_add(&rs->counters[C_READS_NONE], 1);
}

static const struct list *list_of(const struct requests *rs, enum request_phase phase)
{
    return phase == REQUEST_CATCHING_UP ? &rs->catching_up
           : phase == REQUEST_SEEKING   ? &rs->seeking
           : phase == REQUEST_ANSWERED  ? &rs->answered
                                        : &rs->under_way;
}

const char *requests_check_state(const struct requests *rs)
{
    const struct list *const lists[] = {&rs->under_way, &rs->catching_up, &rs->seeking, &rs->answered};
    unsigned count = 0;

    for (unsigned i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        LIST_EACH (lists[i], item) {
            const struct replica_request *q = CONTAINER_OF(item, struct replica_request, link);

            if (list_of(rs, q->phase) != lists[i]) {
                return "requests: a request is on the list of its phase";
            }
            if (q->phase == REQUEST_CATCHING_UP && q->answer.index <= applied(rs) &&
                !context_ends(rs->context)) {
                return "requests: no read waits for an index that is applied";
            }
            if (q->phase == REQUEST_ASKING_HERE && list_empty(&q->asking.link)) {
                return "requests: consensus knows each read that waits for it";
            }
            count++;
        }
    }
    if (count != rs->count) {
        return "requests: the count is that of the lists";
    }
    return rs->submitting ? "requests: answers are put off only inside a call" : NULL;
}
