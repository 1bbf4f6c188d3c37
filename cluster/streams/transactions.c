#include "cluster/streams/transactions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <xxhash.h>

#include "cluster/context/rules.h"
#include "cluster/disk/capacity.h"
#include "cluster/requests/requests.h"
#include "cluster/streams/skip_record.h"
#include "storage/engine/open_transaction.h"
#include "storage/execute/idempotency.h"

enum {
    /* If the settings do not say. */
    TIMEOUT_MS = 30000,
    BYTES_MAX = 8 * 1024 * 1024,
    MEMORY_MAX = 512 * 1024 * 1024,

    KEPT_ANSWER_MAX = IDEMPOTENCY_ANSWER_MAX - 256, /* the rest of the result has room beside it */
    /* Of an entry, besides the statements: headers, the answer, rights and sender. */
    ENTRY_EXTRA = BATCH_HEADER_BYTES + IDEMPOTENCY_ANSWER_MAX + RIGHTS_CALLS_MAX + COMMAND_SENDER_MAX + 256,
};

enum counter { C_COMMITTED, C_ROLLED_BACK, C_FAILED, G_OPEN };

static const struct metric counter_table[TRANSACTIONS_COUNTERS] = {
    [C_COMMITTED] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"committed\"",
                     "Open transactions that this node had as the leader, by their end: `failed` if the "
                     "server ended them."},
    [C_ROLLED_BACK] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"rolled_back\"", ""},
    [C_FAILED] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"failed\"", ""},
    [G_OPEN] = {METRIC_GAUGE, "quorate_transactions_open", NULL, "Transactions that are open on this node."},
};

/* What the leader knows of one. */
struct led_transaction {
    struct list link;
    struct transactions *owner;
    enum { WAITING, IDLE, RUNNING, COMMITTING, DISCARDING } state;
    struct transaction_part *part; /* but while it is IDLE or DISCARDING */

    uint8_t id[STREAM_ID_BYTES];
    uint64_t account, request; /* of its stream; REQUEST: the one that it runs or expects */
    uint64_t term, number;
    uint64_t since_ms; /* when it began to wait, then when it began */
    bool writes, stopped;
    enum stream_failure failure; /* STOPPED */

    struct open_transaction *open;
    struct turn_ticket ticket;
    struct env_work work;
    uint64_t time_ms, disk_bytes; /* of WORK, as is the next */
    enum open_transaction_end end;
    struct trials_command commit;
};

static const struct error not_leader = {.code = Q_NOT_LEADER, .text = "this node does not lead any more"};

uint64_t transactions_timeout_ms(const struct context *c)
{
    return c->config->transaction_timeout_ms > 0 ? c->config->transaction_timeout_ms : TIMEOUT_MS;
}

static bool leads(const struct context *c)
{
    return consensus_leads(c->consensus) && !context_ends(c);
}

static bool is_in_its_term(const struct led_transaction *t)
{
    return leads(t->owner->context) && consensus_term(t->owner->context->consensus) == t->term;
}

/* ---- the end ---- */

static void transactions_forget(struct led_transaction *t)
{
    list_remove(&t->link);
    open_transaction_free(t->open);
    free(t);
}

static void discard_on_thread(struct env_work *work)
{
    struct led_transaction *t = CONTAINER_OF(work, struct led_transaction, work);

    open_transaction_free(t->open);
    t->open = NULL;
}

static void discarded(struct env_work *work)
{
    transactions_forget(CONTAINER_OF(work, struct led_transaction, work));
}

/* T, which has begun, is gone afterwards. HOLDS: it may have a snapshot, which takes a while to give up. */
static void transactions_end(struct led_transaction *t, enum counter how, bool holds)
{
    struct transactions *ts = t->owner;

    metric_add(&ts->counters[how], 1);
    metric_add(&ts->counters[G_OPEN], -1);
    ts->reading -= !t->writes;
    turn_leave(ts->context->turn, &t->ticket);
    if (t->part != NULL) {
        t->part->transaction = NULL;
        t->part = NULL;
    }
    if (holds) {
        t->state = DISCARDING;
        t->work = (struct env_work){.run = discard_on_thread, .done = discarded, .thread = ENV_TRANSACTION};
        env_run(ts->context->env, &t->work);
    } else {
        transactions_forget(t);
    }
}

/* Its client hears of it with its next request. */
static void end_failed(struct led_transaction *t, enum stream_failure failure, bool holds)
{
    struct transactions *ts = t->owner;

    ts->failed[t->number % TRANSACTIONS_FAILURES_KEPT].number = t->number;
    ts->failed[t->number % TRANSACTIONS_FAILURES_KEPT].failure = failure;
    context_log(ts->context, "transaction_failed ms=%" PRIu64 " error=\"%s\"",
                env_now_ms(ts->context->env) - t->since_ms, stream_failure_text(failure));
    transactions_end(t, C_FAILED, holds);
}

/* T has not begun, and is gone afterwards. */
static struct transaction_part *stop_waiting(struct led_transaction *t)
{
    struct transaction_part *part = t->part;

    turn_leave(t->owner->context->turn, &t->ticket);
    part->transaction = NULL;
    transactions_forget(t);
    return part;
}

/* Others need not wait until its statement has stopped: it cannot commit any more. */
static void stop(struct led_transaction *t, enum stream_failure failure)
{
    if (t->state == IDLE) {
        end_failed(t, failure, true);
    } else if (t->state == RUNNING && !t->stopped) {
        t->stopped = true;
        t->failure = failure;
        open_transaction_stop(t->open, failure);
        turn_leave(t->owner->context->turn, &t->ticket);
    } else if (t->state == WAITING) {
        struct transaction_part *part = stop_waiting(t);
        part->done(part, &not_leader);
    }
}

/* ---- COMMIT ---- */

/* What a repeat needs: the stream's settings, and the outcomes before the COMMIT. Nothing if that is too
 * long. */
static void put_answer(const struct transaction_part *part, struct buf *answer)
{
    const struct stream_run *run = &part->attempt.run;
    size_t n = run->outcomes.len - part->start.bytes;

    if (COMMAND_STREAM_BYTES + n <= KEPT_ANSWER_MAX) {
        command_put_stream(answer, &run->stream.settings);
        buf_put_bytes(answer, n > 0 ? run->outcomes.data + part->start.bytes : NULL, n);
    }
}

int transactions_take_answer(struct transaction_part *part, struct cursor result, struct error *e)
{
    struct stream_run *run = &part->attempt.run;
    struct stream_result committed;
    struct outcome outcome;
    struct cursor body;

    part->has_key = true;
    if (skip_record_find(result, &body)) {
        return attempt_take_skip(&part->attempt, body, e);
    }
    part->attempt.may_have_written = true;
    stream_run_rewind(run, &part->start);
    if (result_open(result.p, cursor_left(&result), RESULT_SQL, &body, e) ||
        !stream_result_next(&body, &committed) || cursor_left(&committed.status.answer) == 0) {
        return attempt_conflict(&part->attempt, REPLAY_NO_ANSWER, e);
    }
    run->stream.settings = command_get_stream(&committed.status.answer);
    while (outcome_next(&committed.status.answer, &outcome)) {
        stream_run_put(run, &outcome);
    }
    stream_run_end_transaction(run);
    stream_run_succeed(run);
    return 0;
}

/* The COMMIT was applied, with this RESULT, or refused for WHY. True: it is done. */
static bool end_commit(struct led_transaction *t, const struct batcher_answer *answer, struct error *why)
{
    struct stream_run *run = &t->part->attempt.run;
    struct stream_result result;
    struct cursor body;

    stream_run_end_transaction(run);
    if (why->code != Q_OK || result_open(answer->result, answer->len, RESULT_SQL, &body, why) != 0 ||
        !stream_result_next(&body, &result)) {
        stream_run_refuse(run, why);
        return false;
    }
    if (result.outcome.end == OUTCOME_FAILED) {
        if (strcmp(outcome_code_name(result.outcome.code), "SQLITE_ABORT") == 0) {
            context_log(t->owner->context, "transaction_differs index=%" PRIu64, answer->index);
        }
        stream_run_take(run, &result);
        return false;
    }
    if (result.status.rows_affected != open_transaction_work(t->open)->rows_affected) {
        context_log(
            t->owner->context, "transaction_differs index=%" PRIu64 " rows=%" PRIu64 " client_saw=%" PRIu64,
            answer->index, result.status.rows_affected, open_transaction_work(t->open)->rows_affected);
    }
    stream_run_succeed(run);
    return true;
}

/* False: the COMMIT in ANSWER was the first with its key. */
static bool end_as_replay(struct led_transaction *t, const struct batcher_answer *answer)
{
    struct transaction_part *part = t->part;
    struct cursor result = cursor_of(answer->result, answer->len);
    enum replay replay = REPLAY_OTHER;
    struct error e = {.code = Q_OK};
    uint64_t index;

    if (answer->error.code != Q_OK || !result_open_replay(&result, &replay, &index, &e)) {
        return false;
    }
    int rv = e.code != Q_OK ? attempt_conflict(&part->attempt, replay, &e)
                            : transactions_take_answer(part, result, &e);
    transactions_end(t, C_ROLLED_BACK, false);
    part->done(part, rv != 0 ? &e : NULL);
    return true;
}

static void on_committed(struct trials_command *command, const struct batcher_answer *answer)
{
    struct led_transaction *t = CONTAINER_OF(command, struct led_transaction, commit);
    struct transaction_part *part = t->part;
    struct error why = answer->error;

    attempt_saw(&part->attempt, answer->index);
    if (why.code == Q_UNKNOWN || why.code == Q_NOT_LEADER || why.code == Q_CLOSED) {
        part->attempt.may_have_written = part->attempt.may_have_written || why.code == Q_UNKNOWN;
        turn_wait_for_log(t->owner->context->turn);
        transactions_end(t, C_FAILED, false);
        part->done(part, &why);
        return;
    }
    if (end_as_replay(t, answer)) {
        return;
    }
    bool done = end_commit(t, answer, &why);
    part->has_key = done;
    part->attempt.may_have_written = part->attempt.may_have_written || done;
    transactions_end(t, done ? C_COMMITTED : C_FAILED, false);
    turn_poll(part->attempt.context->turn); /* the next one runs while this one is answered */
    part->done(part, NULL);
}

/* It is never given up: so this node knows its outcome for as long as it leads. */
static void commit(struct led_transaction *t)
{
    const struct open_transaction_work *work = open_transaction_work(t->open);
    struct attempt *a = &t->part->attempt;
    struct batcher_answer refused = {.result = NULL};
    struct buf answer = {.max = SIZE_MAX};
    struct command decoded;

    t->state = COMMITTING;
    put_answer(t->part, &answer);
    buf_clear(&a->command);
    open_transaction_put_commit(t->open, rules_next(a->context),
                                cursor_of(answer.data, answer.failed == Q_OK ? answer.len : 0), &a->command);
    buf_close(&answer);
    int rc = attempt_seal(a, true, t->part->key_step, &refused.error);
    t->commit = (struct trials_command){
        .bytes = a->command.data,
        .len = a->command.len,
        .deadline_ms = env_now_ms(a->context->env) + 2 * transactions_timeout_ms(a->context),
        .ran = {.instructions = work->instructions, .elapsed_ns = work->elapsed_ns, .bytes = work->memory},
        .done = on_committed,
    };
    if (rc != 0 || command_decode(a->command.data, a->command.len, &decoded, &refused.error) != 0 ||
        trials_push(a->context->trials, &t->commit, &decoded, &refused.error) != 0) {
        on_committed(&t->commit, &refused);
    }
}

/* ---- statements ---- */

static void run_on_thread(struct env_work *work)
{
    struct led_transaction *t = CONTAINER_OF(work, struct led_transaction, work);

    if (work->brief_ms > 0) { /* its statements may take long */
        work->again = true;
        return;
    }
    t->end = open_transaction_run(t->open, &t->part->attempt.run, t->time_ms, t->disk_bytes);
}

static void run_done(struct env_work *work)
{
    struct led_transaction *t = CONTAINER_OF(work, struct led_transaction, work);
    struct transaction_part *part = t->part;
    struct stream_run *run = &part->attempt.run;
    bool holds = t->end == OPEN_GOES_ON;
    struct error e = not_leader;

    attempt_saw(&part->attempt, open_transaction_work(t->open)->index);
    if (!is_in_its_term(t) || stream_run_check(run, &e) != 0) {
        end_failed(t, e.code == Q_NOT_LEADER ? STREAM_OTHER_LEADER : STREAM_LOST, holds);
        part->done(part, &e);
        return;
    }
    if (t->stopped && run->stream.phase == STREAM_OPEN) {
        stream_fail(&run->stream, t->failure);
    }
    if (run->stream.phase == STREAM_FAILED) {
        end_failed(t, run->stream.failure, holds);
    } else if (t->end == OPEN_COMMITS) {
        commit(t);
        return;
    } else if (t->end != OPEN_GOES_ON) {
        transactions_end(t, t->end == OPEN_IS_DONE ? C_COMMITTED : C_ROLLED_BACK, false);
    } else {
        t->state = IDLE;
        t->request++;
        t->part = NULL;
        part->transaction = NULL;
    }
    part->done(part, NULL);
}

static void run_transactions(struct led_transaction *t, struct transaction_part *part)
{
    struct context *c = t->owner->context;
    bool full;

    t->state = RUNNING;
    t->part = part;
    part->transaction = t;
    t->time_ms = env_wall_ms(c->env);
    t->disk_bytes = capacity_for_write(c, &full);
    t->work = (struct env_work){
        .run = run_on_thread, .done = run_done, .thread = t->writes ? ENV_TRANSACTION : ENV_READER};
    env_run(c->env, &t->work);
}

/* ---- BEGIN ---- */

static void transactions_begin(struct led_transaction *t, bool by_savepoint)
{
    struct transactions *ts = t->owner;
    struct stream_run *steps = &t->part->attempt.run;

    t->since_ms = env_now_ms(ts->context->env);
    ts->reading += !t->writes;
    metric_add(&ts->counters[G_OPEN], 1);
    steps->stream.phase = STREAM_OPEN;
    steps->stream.term = t->term;
    steps->stream.transaction = t->number;
    if (!by_savepoint) {
        stream_run_succeed(steps);
    }
    run_transactions(t, t->part);
}

static enum step_kind next_kind(const struct transaction_part *part)
{
    struct cursor left = part->attempt.run.left;
    struct step step = {.kind = STEP_NOTHING};

    steps_next(&left, &step);
    return step.kind;
}

static void on_turn(struct turn_ticket *ticket, bool has)
{
    struct led_transaction *t = CONTAINER_OF(ticket, struct led_transaction, ticket);

    if (has && is_in_its_term(t)) {
        transactions_begin(t, next_kind(t->part) == STEP_SAVEPOINT);
    } else {
        stop(t, STREAM_OTHER_LEADER);
    }
}

/* The BEGIN fails. If its client is prepared for that, the stream goes on without a transaction. */
static void refuse_begin(struct transaction_part *part, const struct error *why)
{
    struct stream_run *run = &part->attempt.run;
    struct cursor left = run->left;
    struct step step;

    if (rules_have(rules_next(part->attempt.context), ABILITY_KEPT_FAILURES) &&
        steps_trust_begin(left, run->number) && steps_next(&left, &step)) {
        stream_run_fail_begin(&run->stream, &step);
    }
    stream_run_refuse(run, why);
    part->done(part, NULL);
}

static int make(struct transaction_part *part, bool writes, struct error *e)
{
    struct transactions *ts = part->owner;
    const struct context *c = ts->context;
    const struct stream_order *order = part->attempt.order;
    uint64_t entry = consensus_entry_max(c->consensus), room = entry > ENTRY_EXTRA ? entry - ENTRY_EXTRA : 0;
    uint64_t bytes = c->config->transaction_bytes > 0 ? c->config->transaction_bytes : BYTES_MAX;
    struct open_transaction_config config = {
        .writes = writes,
        .by_savepoint = next_kind(part) == STEP_SAVEPOINT,
        .rules = rules_next(c),
        .bytes_max = bytes < room ? bytes : room,
        .memory_max = c->config->write_memory_max > 0 ? c->config->write_memory_max : MEMORY_MAX,
    };
    struct led_transaction *t = calloc(1, sizeof *t);

    env_random(c->env, config.seed, sizeof config.seed);
    if (t == NULL || open_transaction_new(store_transactions(c->store), &config, &t->open, e)) {
        free(t);
        return error_set(e, Q_NOMEM, "out of memory for a transaction");
    }
    t->owner = ts;
    t->part = part;
    memcpy(t->id, order->stream.id, sizeof t->id);
    t->account = order->account;
    t->request = order->stream.request;
    t->term = consensus_term(c->consensus);
    t->number = ++ts->numbers;
    t->since_ms = env_now_ms(c->env);
    t->writes = writes;
    t->ticket = (struct turn_ticket){.called = on_turn,
                                     .alone = true,
                                     .party = order->account != 0 ? order->account
                                                                  : XXH3_64bits(t->id, sizeof t->id) | 1};
    list_push(&ts->all, &t->link);
    part->transaction = t;
    return 0;
}

static void open_new(struct transaction_part *part)
{
    struct transactions *ts = part->owner;
    bool writes = next_kind(part) != STEP_BEGIN_READONLY && stream_run_may_write(&part->attempt.run);
    struct error e;

    if (!writes && ts->reading >= TRANSACTIONS_READING_MAX) {
        error_set(&e, Q_BUSY, TURN_LOCKED ": %d transactions that only read are open, the limit",
                  TRANSACTIONS_READING_MAX);
        refuse_begin(part, &e);
    } else if (make(part, writes, &e)) {
        refuse_begin(part, &e);
    } else if (writes) {
        turn_wait(ts->context->turn, &part->transaction->ticket);
    } else {
        transactions_begin(part->transaction, next_kind(part) == STEP_SAVEPOINT);
    }
}

/* ---- requests ---- */

/* This node does not have the transaction of PART's stream. */
static void fail_unknown(struct transaction_part *part)
{
    const struct transactions *ts = part->owner;
    struct stream *stream = &part->attempt.run.stream;
    unsigned at = stream->transaction % TRANSACTIONS_FAILURES_KEPT;

    stream_fail(stream, stream->term != consensus_term(ts->context->consensus) ? STREAM_OTHER_LEADER
                        : ts->failed[at].number == stream->transaction         ? ts->failed[at].failure
                                                                               : STREAM_LOST);
    part->done(part, NULL);
}

static void on_recalled(struct attempt *a, const struct cursor *result, const struct error *failed)
{
    struct transaction_part *part = CONTAINER_OF(a, struct transaction_part, attempt);
    struct error e;

    if (failed != NULL) {
        part->done(part, failed);
    } else if (result != NULL) {
        part->done(part, transactions_take_answer(part, *result, &e) != 0 ? &e : NULL);
    } else if (!leads(a->context) || consensus_term(a->context->consensus) != part->term) {
        part->done(part, &not_leader); /* another leader may have committed it since the read */
    } else if (a->run.stream.phase == STREAM_OPEN) {
        fail_unknown(part);
    } else {
        open_new(part);
    }
}

/* That of a stream; NULL: there is none. */
static struct led_transaction *transactions_find(const struct transactions *ts,
                                                 const uint8_t id[STREAM_ID_BYTES], uint64_t account)
{
    LIST_EACH (&ts->all, link) {
        struct led_transaction *t = CONTAINER_OF(link, struct led_transaction, link);

        if (t->state != DISCARDING && !t->stopped && t->account == account &&
            memcmp(t->id, id, sizeof t->id) == 0) {
            return t;
        }
    }
    return NULL;
}

bool transactions_has(const struct transactions *ts, const uint8_t id[STREAM_ID_BYTES], uint64_t account)
{
    return transactions_find(ts, id, account) != NULL;
}

void transactions_run(struct transactions *ts, struct transaction_part *part)
{
    struct attempt *a = &part->attempt;
    const struct stream *stream = &a->run.stream;
    struct led_transaction *t = transactions_find(ts, stream->id, a->order->account);
    bool open = stream->phase == STREAM_OPEN;
    struct error e;

    part->owner = ts;
    part->term = consensus_term(ts->context->consensus);
    part->key_step = open ? ATTEMPT_OPEN_BEFORE : a->run.number;
    part->start = stream_run_mark(&a->run);
    part->has_key = false;
    if (!leads(ts->context) || stream->term > part->term) {
        part->done(part, &not_leader);
    } else if (t != NULL && t->request > stream->request) {
        attempt_conflict(a, REPLAY_OTHER, &e);
        part->done(part, &e);
    } else if (t != NULL && t->state == COMMITTING) {
        error_set(&e, Q_BUSY, "an earlier request of this stream commits its transaction: try again");
        part->done(part, &e);
    } else if (t != NULL && open && t->state == IDLE && t->request == stream->request &&
               t->term == stream->term && t->number == stream->transaction) {
        run_transactions(t, part);
    } else {
        if (t != NULL) {
            stop(t, STREAM_LOST); /* its client has gone on without it */
        }
        if (a->summary.commits || a->summary.writes_before > a->run.number + 1) {
            attempt_recall(a, part->key_step, on_recalled);
        } else if (open) {
            fail_unknown(part);
        } else {
            attempt_confirm(a, on_recalled);
        }
    }
}

void transactions_abandon(struct transaction_part *part)
{
    static const struct error left = {.code = Q_TIMEOUT, .text = "nobody waits for this request any more"};

    if (part->transaction != NULL && part->transaction->state == WAITING) {
        stop_waiting(part->transaction);
        part->done(part, &left);
    }
}

void transactions_break(struct transactions *ts, const struct stream_order *order)
{
    struct led_transaction *t = transactions_find(ts, order->stream.id, order->account);

    if (t != NULL && t->state != WAITING && t->request <= order->stream.request + 1) {
        stop(t, STREAM_LOST);
    }
}

/* True: T may be gone, and others with it. */
static bool end_if_over(struct led_transaction *t)
{
    const struct context *c = t->owner->context;
    uint64_t ms = env_now_ms(c->env) - t->since_ms;
    struct error e;

    if (t->state == COMMITTING || t->state == DISCARDING || t->stopped) {
        return false;
    }
    if (!is_in_its_term(t)) {
        stop(t, STREAM_OTHER_LEADER);
    } else if (t->state == WAITING && ms >= t->part->attempt.order->timeout_ms) {
        error_set(&e, Q_BUSY, TURN_LOCKED ": other transactions had the turn to write for %.1f s",
                  (double)ms / 1000);
        refuse_begin(stop_waiting(t), &e);
    } else if (t->state != WAITING && ms >= transactions_timeout_ms(c)) {
        stop(t, STREAM_TIME_OVER);
    } else if (t->state != WAITING && t->writes && turn_is_over(c->turn)) {
        stop(t, STREAM_TURN_OVER);
    } else {
        return false;
    }
    return true;
}

void transactions_poll(struct transactions *ts)
{
    for (struct list *link = ts->all.next; link != &ts->all;) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a transaction leaves the list before it is freed */
        link = end_if_over(CONTAINER_OF(link, struct led_transaction, link)) ? ts->all.next : link->next;
    }
}

bool transactions_idle(const struct transactions *ts)
{
    return list_empty(&ts->all);
}

void transactions_init(struct transactions *ts)
{
    list_init(&ts->all);
    memcpy(ts->counters, counter_table, sizeof counter_table);
}

void transactions_close(struct transactions *ts)
{
    while (!list_empty(&ts->all)) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each turn removes the first item of the list */
        transactions_forget(CONTAINER_OF(ts->all.next, struct led_transaction, link));
    }
}
