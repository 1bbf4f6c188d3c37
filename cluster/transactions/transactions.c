#include "cluster/transactions/transactions.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "base/transitions.h"
#include "cluster/attempts/skip_record.h"
#include "cluster/context/clocks.h"
#include "cluster/context/command_version.h"
#include "cluster/context/handover.h"
#include "cluster/context/write_memory.h"
#include "cluster/disk/capacity.h"
#include "cluster/disk/drain.h"
#include "cluster/requests/long_entries.h"
#include "cluster/requests/requests.h"
#include "cluster/transactions/chain.h"
#include "cluster/transactions/early_lock.h"
#include "cluster/transactions/id_order.h"
#include "cluster/transactions/listing.h"
#include "raft_glue/applier.h"
#include "storage/execute/idempotency.h"
#include "storage/row_ids/row_ids.h"

enum {
    /* Defaults of settings. */
    TIMEOUT_MS = 30000,
    BYTES_MAX = 256 * 1024 * 1024,

    ABANDONED_MS = 3000,  /* for the client of a running migration to repeat its request, after it has left */
    LONG_MS = 250,        /* no transaction that may only read waits for a statement that has run this long */
    READ_MARGIN_MS = 150, /* with a tenth of its timeout: what a read keeps for a poll and its own run */

    /* Row ids are watched this long after the last concurrent transaction (row_ids.h). */
    WATCH_IDS_MS = 10000,
    TRIAL_RUNS_MAX = 3, /* after this many trials, a COMMIT that others overtake again has a conflict */
    ACTIVE_MS = 10,     /* this long after its last request, a transaction is expected to commit soon */
    KEPT_RESPONSE_MAX = IDEMPOTENCY_ANSWER_MAX - 256, /* leaves room for the rest of the result */
    /* The bytes of an entry besides the statements: headers, the answer, rights and sender. */
    ENTRY_EXTRA = BATCH_HEADER_MAX + IDEMPOTENCY_ANSWER_MAX + RIGHTS_CALLS_MAX + COMMAND_SENDER_MAX + 256,
};

enum txn_counter {
    C_COMMITTED,
    C_ROLLED_BACK,
    C_FAILED,
    C_CONFLICT,
    G_OPEN,
    C_REVALIDATED,
    C_UPGRADED,
    C_EARLY_LOCKS
};

static const struct metric counter_table[TRANSACTIONS_COUNTERS] = {
    [C_COMMITTED] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"committed\"",
                     "Open transactions that this node had as the leader, by their end: `failed` if the "
                     "server ended them, `conflict` if another one had changed what they had read."},
    [C_ROLLED_BACK] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"rolled_back\"", ""},
    [C_FAILED] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"failed\"", ""},
    [C_CONFLICT] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"conflict\"", ""},
    [G_OPEN] = {METRIC_GAUGE, "quorate_transactions_open", NULL, "Transactions that are open on this node."},
    [C_REVALIDATED] = {METRIC_COUNTER, "quorate_commits_checked_again_total", NULL,
                       "COMMITs of concurrent transactions that were checked again, because the one before "
                       "them was not done."},
    [C_UPGRADED] =
        {METRIC_COUNTER, "quorate_transactions_made_exclusive_total", NULL,
         "Concurrent transactions that took the turn, because they were large or changed the schema."},
    [C_EARLY_LOCKS] = {METRIC_COUNTER, "quorate_transactions_early_turns_total", NULL,
                       "Times that a deferred transaction asked for the turn before a read, because the "
                       "leader did not know that it only reads."},
};

/* The states, with what holds in each between two events (transactions_check_state()). In all but the first
 * and the last, the transaction is open: it counts in the totals, and has the turn if it is exclusive and not
 * stopped. */
enum txn_state {
    /* It has not begun, and has nothing. It is in the list of blocked transactions or, if it is exclusive, in
     * the queue of the turn. */
    TXN_WAITING,
    /* It has no request. If it has run a statement, it is in the drain if it is concurrent, and the leader is
     * confirmed if it did not begin as concurrent. */
    TXN_IDLE,
    /* It is in the list of blocked transactions: it waits for entries to be applied, the drain, a lock or
     * lower ids. Or it is in the queue of the turn: a concurrent one without locks and outside of the drain,
     * or a deferred one. */
    TXN_BLOCKED,
    /* A thread uses OPEN, END and the steps. A concurrent transaction is in the drain. It may be stopped. */
    TXN_RUNNING,
    /* It is in the list of blocked transactions until a majority confirms the leader, or until its
       predecessors (chain.h) have ended. It may be stopped. */
    TXN_CONFIRMING,
    /* It has left the drain. If it is concurrent, validation_queue.h has its COMMIT. The leader is confirmed
     * as in IDLE. If it is exclusive, a thread may read OPEN to encode the COMMIT, and it may have passed the
     * turn on afterwards. If it has released the turn, it has neither the turn nor a place in
     * validation_queue.h. */
    TXN_COMMITTING,
    /* It has ended, and has no request, turn, lock or place. A thread uses OPEN. */
    TXN_DISCARDING,
    TXN_STATES
};

/* A request that needs a thread passes through RUNNING and BLOCKED in one event. COMMITTING is followed by
 * BLOCKED if the check of the COMMIT needs the turn. */
static const struct transitions transitions[TXN_STATES] = {
    TRANSITIONS_FROM("transactions", TXN_WAITING, TXN_RUNNING),
    TRANSITIONS_FROM("transactions", TXN_IDLE, TXN_RUNNING, TXN_DISCARDING),
    TRANSITIONS_FROM("transactions", TXN_BLOCKED, TXN_BLOCKED, TXN_RUNNING, TXN_COMMITTING, TXN_DISCARDING),
    TRANSITIONS_FROM("transactions", TXN_RUNNING, TXN_IDLE, TXN_BLOCKED, TXN_CONFIRMING, TXN_COMMITTING,
                     TXN_DISCARDING),
    TRANSITIONS_FROM("transactions", TXN_CONFIRMING, TXN_IDLE, TXN_BLOCKED, TXN_CONFIRMING, TXN_COMMITTING,
                     TXN_DISCARDING),
    TRANSITIONS_FROM("transactions", TXN_COMMITTING, TXN_BLOCKED, TXN_DISCARDING),
    TRANSITIONS_LAST("transactions", TXN_DISCARDING),
};

enum txn_kind { TXN_READ_ONLY, TXN_EXCLUSIVE, TXN_CONCURRENT, TXN_DEFERRED, TXN_KINDS };
static_assert((int)TXN_KINDS == TRANSACTIONS_KINDS, "struct transactions counts each kind");

/* The leader's state of one transaction. */
struct txn {
    struct list link, same_id, blocked;
    struct transactions *owner;
    enum txn_state state;          /* only set_state() changes it */
    struct transaction_part *part; /* the current request; NULL while IDLE or DISCARDING */

    uint8_t id[STREAM_ID_BYTES];
    uint64_t account, request; /* of its stream; REQUEST is the number of the current or the next request */
    uint64_t term, number;
    uint64_t since_ms;                 /* when it began to wait, then when it began */
    uint64_t renewed_ms, renewed_rows; /* when its time limit began, and the rows that it had changed then */
    uint64_t wait_began_ms;       /* when its request began to wait for the turn, a check or a majority */
    uint64_t active_ms;           /* when its last request arrived */
    enum txn_kind kind, began_as; /* they differ if it has become exclusive */
    bool delays_checkpoints;      /* true between drain_enter() and drain_leave() */
    bool is_confirmed, is_aborted;
    bool is_submitted;           /* true if its COMMIT is on its way into the log, as one command */
    bool only_calls;             /* true if the account of its last request may not write tables */
    bool has_released_lock;      /* COMMITTING: for the trial of its COMMIT, or because it is cancelled */
    bool is_cancelled;           /* COMMITTING: an operator has ended it before trials.h had its COMMIT */
    bool is_on_thread;           /* RUNNING: true unless the request needs no thread */
    bool waits_for_ids;          /* true if it is BLOCKED by lower ids */
    enum stream_failure failure; /* valid if STOPPED or IS_CANCELLED */
    struct leader_moment began;
    uint64_t read_index;        /* the commit index at BEGAN */
    uint64_t entry_index;       /* the log index of its COMMIT, once that is done */
    uint64_t run_ms;            /* when its last run on a thread began */
    uint64_t exempt_ms;         /* of the runs that have ended: see excused_ms() */
    uint64_t renewed_exempt_ms; /* excused_ms() at RENEWED_MS */
    uint64_t tried_ns;          /* the time of the trial of its COMMIT, if that was refused afterwards */
    unsigned trial_runs;        /* the number of such trials */
    uint64_t abandoned_ms;      /* when the client of its request left; 0 if it waits */

    struct open_transaction *open;
    struct write_lock_ticket ticket; /* patient while it is DEFERRED, and not expected to write */
    struct lock_owner locks;
    struct chain_link chain;
    struct id_order_wait order;
    struct listing listing;            /* its LARGE is owned here */
    struct stream_run_mark first_step; /* of its current request */
    struct early_lock *early;          /* NULL unless it began as deferred */
    struct env_work work;
    uint64_t time_ms, disk_bytes; /* the inputs of WORK; END is its output */
    enum open_transaction_end end;
    struct queued_commit validation;
    uint8_t commit_version; /* the input of encode_commit(); DECODED is its output */
    struct command decoded;
    struct trials_command commit;
};

static const struct error txn_not_leader = {.code = Q_NOT_LEADER, .text = "this node does not lead any more"};

uint64_t txn_timeout_ms(const struct context *c)
{
    return c->config->transaction_timeout_ms > 0 ? c->config->transaction_timeout_ms : TIMEOUT_MS;
}

static bool txn_node_leads(const struct context *c)
{
    return consensus_leads(c->consensus) && !context_is_stopping(c);
}

static bool txn_is_in_term(const struct txn *t)
{
    return txn_node_leads(t->owner->context) && consensus_term(t->owner->context->consensus) == t->term;
}

static uint64_t txn_now_ms(const struct txn *t)
{
    return env_now_ms(t->owner->context->env);
}

static uint64_t txn_applied_index(const struct transactions *ts)
{
    return applier_position(ts->context->applier)->index;
}

static void txn_set_state(struct txn *t, enum txn_state state)
{
    transitions_check(&transitions[t->state], state, &t->owner->broken);
    t->state = state;
}

static bool txn_is_open(const struct txn *t)
{
    return t->state != TXN_WAITING && t->state != TXN_DISCARDING;
}

/* Puts T into the list of blocked transactions, unless it is there. */
static void txn_block(struct txn *t)
{
    if (list_empty(&t->blocked)) {
        list_push(&t->owner->blocked, &t->blocked);
    }
}

static void txn_run_resume(struct txn *t);

/* The time for which the statements of a migration have run. It counts neither for the turn nor for the
 * timeout of the transaction. A request has at most its own timeout, unless its client is patient. */
static uint64_t txn_exempt_ms(const struct txn *t)
{
    uint64_t running = 0, most = long_writes_patience_ms(t->owner->context);

    if (t->is_on_thread && open_transaction_migrates(t->open)) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): only a request runs on a thread */
        const struct stream_request_body *body = t->part->attempt.body;

        running = txn_now_ms(t) - t->run_ms;
        running = body->requester.is_patient || running < body->timeout_ms ? running : body->timeout_ms;
    }
    most = most > t->exempt_ms ? most : t->exempt_ms; /* a vacuum may have made the database smaller */
    return t->exempt_ms + running < most ? t->exempt_ms + running : most;
}

/* ---- ending ---- */

static void txn_free(struct txn *t)
{
    list_remove(&t->link);
    list_remove(&t->same_id);
    list_remove(&t->blocked);
    long_writes_remove(&t->listing.write);
    open_transaction_free(t->open);
    free(t->early);
    free(t->listing.large);
    free(t);
}

static bool txn_delay_checkpoints(struct txn *t)
{
    t->delays_checkpoints =
        t->delays_checkpoints || drain_enter(t->owner->context->drain, write_lock_is_granted(&t->ticket));
    return t->delays_checkpoints;
}

static void txn_allow_checkpoints(struct txn *t)
{
    if (t->delays_checkpoints) {
        t->delays_checkpoints = false;
        drain_leave(t->owner->context->drain);
    }
}

static void discard_on_thread(struct env_work *work)
{
    struct txn *t = CONTAINER_OF(work, struct txn, work);

    open_transaction_free(t->open);
    t->open = NULL;
}

static void on_discarded(struct env_work *work)
{
    txn_free(CONTAINER_OF(work, struct txn, work));
}

/* A snapshot has four descriptors, so the snapshots of readers must not pile up behind a long statement. */
static void discard(struct txn *t)
{
    bool on_reader = t->kind != TXN_EXCLUSIVE && t->owner->exclusive_runs > 0;

    txn_set_state(t, TXN_DISCARDING);
    t->work = (struct env_work){.run = discard_on_thread,
                                .done = on_discarded,
                                .thread = on_reader ? ENV_READER : ENV_TRANSACTION,
                                .is_urgent = !on_reader};
    env_run(t->owner->context->env, &t->work);
}

static void learn_from_end(const struct txn *t, enum txn_counter how)
{
    if (t->began_as == TXN_DEFERRED && how == C_CONFLICT) {
        predictor_learn_conflict(&t->owner->predictor, &t->early->trace,
                                 open_transaction_work(t->open).conflict);
    } else if (t->kind == TXN_DEFERRED && how != C_FAILED) {
        predictor_learn_reader(&t->owner->predictor, &t->early->trace,
                               t->early->is_report ? PREDICTOR_READERS : 1);
    }
}

/* Ends T, which has begun. The caller must not use T afterwards. Releasing its snapshot takes a while, so
 * that runs on a thread. finish_part() resumes the transactions that waited for T. */
static void txn_end(struct txn *t, enum txn_counter how)
{
    struct transactions *ts = t->owner;

    assert(txn_is_open(t));
    assert(ts->open[t->began_as] > 0);
    metric_add(&ts->counters[how], 1);
    metric_add(&ts->counters[G_OPEN], -1);
    ts->context->handover->open--;
    ts->open[t->began_as]--;
    learn_from_end(t, how);
    t->locks.needs_order = t->began_as == TXN_CONCURRENT && open_transaction_needs_order(t->open);
    ts->wakes_again = read_locks_release(&ts->locks, &t->locks, how == C_COMMITTED, t->entry_index) ||
                      t->began_as == TXN_CONCURRENT || t->began_as == TXN_DEFERRED || ts->wakes_again;
    ts->wakes_again = chain_leave(&t->chain, how == C_COMMITTED) || ts->wakes_again;
    open_transaction_release_ids(t->open);
    write_lock_release(ts->context->write_lock, &t->ticket);
    list_remove(&t->blocked);
    long_writes_remove(&t->listing.write);
    txn_allow_checkpoints(t);
    if (t->part != NULL) {
        t->part->transaction = NULL;
        t->part = NULL;
    }
    if (open_transaction_work(t->open).may_hold) {
        discard(t);
    } else {
        txn_free(t);
    }
}

/* Resumes the blocked transactions if something was released for which they may wait. */
static void txn_wake_if_released(struct transactions *ts)
{
    if (ts->wakes_again) {
        ts->wake(ts->context);
    }
}

/* Answers a request whose transaction has ended. */
static void transaction_part_finish(struct transaction_part *part, const struct error *failed)
{
    assert(part != NULL);
    struct transactions *ts = part->owner;

    part->done(part, failed);
    txn_wake_if_released(ts);
}

/* Returns the text of the statement, like conflict_stats_add(). */
static const char *record_conflict(const struct txn *t)
{
    return conflict_stats_add(&t->owner->conflicts, open_transaction_work(t->open).conflict,
                              env_wall_ms(t->owner->context->env));
}

/* Ends T, and remembers the failure for its client's next request. */
static void txn_end_failed(struct txn *t, enum stream_failure failure)
{
    struct transactions *ts = t->owner;

    ts->failed[t->number % TRANSACTIONS_FAILURES_KEPT].number = t->number;
    ts->failed[t->number % TRANSACTIONS_FAILURES_KEPT].failure = failure;
    if (failure == STREAM_CONFLICT) {
        record_conflict(t);
    } else {
        context_log(ts->context, "transaction_failed ms=%" PRIu64 " error=\"%s\"",
                    txn_now_ms(t) - t->since_ms, stream_failure_text(failure));
    }
    txn_end(t, failure == STREAM_CONFLICT ? C_CONFLICT : C_FAILED);
}

/* Fails T and its current request. If T's term is over, the request is sent to the next leader. */
static void txn_fail_request(struct txn *t, enum stream_failure failure)
{
    struct transaction_part *part = t->part;
    bool is_deposed = !txn_is_in_term(t);

    assert(t->state == TXN_BLOCKED || t->state == TXN_COMMITTING);
    stream_fail(&part->attempt.run.stream, failure);
    txn_end_failed(t, is_deposed ? STREAM_OTHER_LEADER : failure);
    transaction_part_finish(part, is_deposed ? &txn_not_leader : NULL);
}

/* Frees T, which has not begun, and returns its request. */
static struct transaction_part *txn_cancel_begin(struct txn *t)
{
    struct transaction_part *part = t->part;

    assert(t->state == TXN_WAITING && part != NULL);
    write_lock_release(t->owner->context->write_lock, &t->ticket);
    part->transaction = NULL;
    txn_free(t);
    return part;
}

/* A running transaction releases the turn at once, before its statement has stopped: it can no longer
 * commit. */
static void txn_abort(struct txn *t, enum stream_failure failure)
{
    if (t->state == TXN_IDLE) {
        txn_end_failed(t, failure);
    } else if (t->state == TXN_BLOCKED) {
        txn_fail_request(t, failure);
    } else if ((t->state == TXN_RUNNING || t->state == TXN_CONFIRMING) && !t->is_aborted) {
        t->is_aborted = true;
        t->failure = failure;
        open_transaction_stop(t->open, failure);
        long_writes_remove(&t->listing.write);
        write_lock_release(t->owner->context->write_lock, &t->ticket);
    } else if (t->state == TXN_WAITING) {
        struct transaction_part *part = txn_cancel_begin(t);
        part->done(part, &txn_not_leader);
    }
}

/* ---- making a transaction exclusive ---- */

static void exclusive_upgrade(struct txn *t)
{
    assert(t->state == TXN_BLOCKED);
    metric_add(&t->owner->counters[C_UPGRADED], t->kind == TXN_CONCURRENT);
    t->kind = TXN_EXCLUSIVE;
    open_transaction_make_exclusive(t->open);
    t->owner->resume(t);
}

/* Returns true if T, which is deferred, has the turn now. Otherwise on_lock() continues. */
static bool take_lock(struct txn *t)
{
    if (write_lock_is_granted(&t->ticket)) {
        return true;
    }
    t->wait_began_ms = txn_now_ms(t);
    if (!write_lock_take(t->owner->context->write_lock, &t->ticket)) {
        return false;
    }
    open_transaction_need_newest(t->open);
    return true;
}

/* T keeps its locks: otherwise the next transaction would read the row that T is about to change. */
static void deferred_upgrade(struct txn *t)
{
    txn_set_state(t, TXN_BLOCKED);
    t->ticket.is_low_priority = false;
    predictor_learn_write(&t->owner->predictor, &t->early->trace);
    txn_allow_checkpoints(t);
    if (take_lock(t)) {
        exclusive_upgrade(t);
    }
}

static void concurrent_upgrade(struct txn *t)
{
    struct transactions *ts = t->owner;

    txn_set_state(t, TXN_BLOCKED);
    t->wait_began_ms = txn_now_ms(t);
    ts->wakes_again = read_locks_release(&ts->locks, &t->locks, false, 0) || ts->wakes_again;
    txn_allow_checkpoints(t);
    if (write_lock_take(ts->context->write_lock, &t->ticket)) {
        exclusive_upgrade(t);
    }
    txn_wake_if_released(ts);
}

/* ---- COMMIT ---- */

/* Encodes what a repeat needs: the stream's settings, and the outcomes before the COMMIT. Encodes nothing if
 * that is too long. */
static void transaction_part_put_response(const struct transaction_part *part, struct buf *response)
{
    const struct stream_run *run = &part->attempt.run;
    size_t n = run->outcomes.len - part->start.bytes;

    if (COMMAND_STREAM_BYTES + n <= KEPT_RESPONSE_MAX) {
        command_put_stream(response, &run->stream.settings);
        buf_put_bytes(response, n > 0 ? run->outcomes.data + part->start.bytes : NULL, n);
    }
}

int transaction_part_take_response(struct transaction_part *part, struct cursor result, struct error *e)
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

/* The COMMIT was applied with ANSWER, or refused with WHY. Returns true if it has committed. */
static bool report_result(struct txn *t, const struct batcher_answer *response, struct error *why)
{
    struct stream_run *run = &t->part->attempt.run;
    struct stream_result result;
    struct cursor body;

    stream_run_end_transaction(run);
    if (why->code != Q_OK || result_open(response->result, response->len, RESULT_SQL, &body, why) != 0 ||
        !stream_result_next(&body, &result)) {
        if (why->code == Q_CONFLICT && t->chain.is_orphan) {
            error_set(why, Q_CONFLICT, "%s", stream_failure_text(STREAM_ORPHANED));
        }
        stream_run_refuse(run, why);
        return false;
    }
    if (result.outcome.end == OUTCOME_FAILED) {
        if (strcmp(outcome_code_name(result.outcome.code), "SQLITE_ABORT") == 0) {
            context_log(t->owner->context, "transaction_differs index=%" PRIu64, response->index);
        }
        stream_run_take(run, &result);
        return false;
    }
    if (result.status.rows_affected != open_transaction_work(t->open).rows_affected) {
        context_log(
            t->owner->context, "transaction_differs index=%" PRIu64 " rows=%" PRIu64 " client_saw=%" PRIu64,
            response->index, result.status.rows_affected, open_transaction_work(t->open).rows_affected);
    }
    stream_run_succeed(run);
    return true;
}

/* Ends T if an earlier attempt had taken the COMMIT's key. Returns false if this COMMIT was the first. */
static bool end_as_replay(struct txn *t, const struct batcher_answer *response)
{
    struct transaction_part *part = t->part;
    struct cursor result = cursor_of(response->result, response->len);
    enum replay replay = REPLAY_OTHER;
    struct error e = {.code = Q_OK};
    uint64_t index;

    if (response->error.code != Q_OK || !result_open_replay(&result, &replay, &index, &e)) {
        return false;
    }
    int rv = e.code != Q_OK ? attempt_conflict(&part->attempt, replay, &e)
                            : transaction_part_take_response(part, result, &e);
    txn_end(t, C_ROLLED_BACK);
    transaction_part_finish(part, rv != 0 ? &e : NULL);
    return true;
}

/* Reports the end of a concurrent COMMIT to validation_queue.h. Returns true if the COMMIT will be checked
 * again, because its predecessor was not done. */
static bool concurrent_commit_ended(struct txn *t, const struct batcher_answer *response)
{
    struct stream_result result;
    struct cursor body;
    struct error why;
    int rv = response->error.code != Q_OK
                 ? Q_UNKNOWN
                 : result_open(response->result, response->len, RESULT_SQL, &body, &why);
    bool done = rv == 0 && stream_result_next(&body, &result) && result.outcome.end == OUTCOME_DONE;
    bool again = rv == Q_CONFLICT && txn_is_in_term(t) &&
                 txn_now_ms(t) - t->wait_began_ms < t->part->attempt.body->timeout_ms;

    metric_add(&t->owner->counters[C_REVALIDATED], again);
    validation_queue_ended(&t->owner->validation_queue, &t->validation, done, again);
    return again;
}

/* Lets other writes continue, although the COMMIT of T has not ended. */
static void release_lock(struct txn *t)
{
    t->has_released_lock = true;
    t->is_submitted = false;
    if (t->kind == TXN_CONCURRENT) {
        validation_queue_ended(&t->owner->validation_queue, &t->validation, false, false);
    } else {
        write_lock_release(t->owner->context->write_lock, &t->ticket);
    }
}

static void release_lock_for_trial(struct trials_command *command)
{
    release_lock(CONTAINER_OF(command, struct txn, commit));
}

static void txn_fail_commit(struct txn *t, enum stream_failure failure);

/* Returns false unless the COMMIT of T was refused because others have written during its trial. It is then
 * validated again, with the time that it needs. */
static bool concurrent_retry_after_trial(struct txn *t, const struct batcher_answer *response)
{
    struct cursor body;
    struct error why;

    if (!t->has_released_lock || response->error.code != Q_OK ||
        result_open(response->result, response->len, RESULT_SQL, &body, &why) != Q_CONFLICT) {
        return false;
    }
    if (t->trial_runs++ == TRIAL_RUNS_MAX || t->listing.large != NULL || !txn_is_in_term(t) ||
        (t->kind != TXN_CONCURRENT && !open_transaction_make_concurrent(t->open))) {
        txn_fail_commit(t, STREAM_CONFLICT);
        return true;
    }
    t->tried_ns = t->commit.tried_ns;
    t->has_released_lock = false;
    t->wait_began_ms = txn_now_ms(t);
    if (t->kind == TXN_CONCURRENT) {
        validation_queue_add(&t->owner->validation_queue, &t->validation);
    } else {
        t->kind = TXN_CONCURRENT;
        concurrent_upgrade(t);
    }
    return true;
}

static void on_committed(struct trials_command *command, const struct batcher_answer *response)
{
    struct txn *t = CONTAINER_OF(command, struct txn, commit);
    struct transaction_part *part = t->part;
    struct error why = response->error;
    bool is_lost = why.code == Q_UNKNOWN || why.code == Q_NOT_LEADER || why.code == Q_CLOSED;

    assert(t->state == TXN_COMMITTING);
    t->listing.commit = NULL;
    attempt_note_index(&part->attempt, response->index);
    if (is_lost) {
        write_lock_wait_for_log(t->owner->context->write_lock);
    }
    if (t->kind == TXN_CONCURRENT && !t->has_released_lock && concurrent_commit_ended(t, response)) {
        return;
    }
    if (is_lost) {
        part->attempt.may_have_written = part->attempt.may_have_written || why.code == Q_UNKNOWN;
        txn_end(t, C_FAILED);
        transaction_part_finish(part, &why);
        return;
    }
    if (end_as_replay(t, response) || concurrent_retry_after_trial(t, response)) {
        return;
    }
    bool done = report_result(t, response, &why);
    part->has_key = done;
    part->attempt.may_have_written = part->attempt.may_have_written || done;
    t->entry_index = done ? response->index : 0;
    txn_end(t, done ? C_COMMITTED : C_FAILED);
    write_lock_poll(
        part->attempt.context->write_lock); /* the next transaction runs while this one is answered */
    transaction_part_finish(part, NULL);
}

/* Half the number of concurrent transactions with active clients, including T. */
static uint32_t concurrent_group_size(const struct txn *t)
{
    uint64_t now = txn_now_ms(t);
    uint32_t active = 0;

    LIST_EACH (&t->owner->all, link) {
        const struct txn *other = CONTAINER_OF(link, struct txn, link);

        active += other->kind == TXN_CONCURRENT && other->state != TXN_DISCARDING &&
                  (other->state == TXN_COMMITTING || now - other->active_ms < ACTIVE_MS);
    }
    return (active + 1) / 2;
}

/* True if T has the turn, and other clients want it now, or probably will before T ends. */
static bool exclusive_is_contended(const struct txn *t)
{
    return t->kind == TXN_EXCLUSIVE &&
           (write_lock_waiters(t->owner->context->write_lock) > 0 || t->chain.has_inherited);
}

static uint32_t exclusive_group_size(const struct txn *t)
{
    return exclusive_is_contended(t) ? (uint32_t)write_lock_waiters(t->owner->context->write_lock) / 2 + 1
                                     : 0;
}

/* The number of COMMITs for which that of T waits, to share their entry. */
static uint32_t group_size(const struct txn *t)
{
    return t->kind == TXN_CONCURRENT ? concurrent_group_size(t) : exclusive_group_size(t);
}

static int push_commit(struct txn *t, const struct command *decoded, struct error *e)
{
    struct context *c = t->owner->context;

    t->listing.commit = &t->commit;
    if (t->kind == TXN_EXCLUSIVE && command_version_has(command_version_next(c), ABILITY_BULK) &&
        requests_need_parts(c->requests, decoded, t->commit.len)) {
        return large_commit_send(c, &t->commit, txn_timeout_ms(c), &t->listing.large, e);
    }
    return trials_push(c->trials, &t->commit, decoded, e);
}

static struct txn *transaction_of(struct attempt *a)
{
    return CONTAINER_OF(a, struct transaction_part, attempt)->transaction;
}

/* May run on a thread. */
static int encode_commit(struct attempt *a, struct error *e)
{
    struct txn *t = transaction_of(a);
    struct buf response = {.max = SIZE_MAX};

    transaction_part_put_response(t->part, &response);
    open_transaction_put_commit(t->open, t->commit_version,
                                cursor_of(response.data, response.failed == Q_OK ? response.len : 0),
                                &a->command);
    buf_close(&response);
    TRY(attempt_seal(a, true, t->part->key_step, e));
    return command_decode(a->command.data, a->command.len, &t->decoded, e);
}

static bool txn_is_held_back(struct txn *t);

/* True if the connection of T has all that was written, but for the COMMITs of its chain. Otherwise:
 * 1. T takes its snapshot. Then a put into a queue is acknowledged, which needs no turn.
 * 2. Another transaction begins, and inherits that snapshot.
 * 3. It misses the message, and what a trigger of that put has written. */
static bool has_all_other_writes(const struct txn *t)
{
    return open_transaction_work(t->open).index >= batcher_unchained_index(t->owner->context->batcher);
}

static bool exclusive_passes_lock_on(struct write_lock_ticket *ticket, struct write_lock_ticket *next_ticket)
{
    struct txn *t = CONTAINER_OF(ticket, struct txn, ticket);
    struct txn *next = CONTAINER_OF(next_ticket, struct txn, ticket);

    return t->is_submitted && txn_is_in_term(t) && next->term == t->term && !txn_is_held_back(next) &&
           has_all_other_writes(t) && chain_pass_on(&t->chain, &next->chain);
}

/* Without a successor, the COMMIT of T would wait in vain for others. */
static void exclusive_offer_lock(struct txn *t)
{
    struct context *c = t->owner->context;

    write_lock_poll(c->write_lock);
    if (t->commit.wanted_commands > 0 && !write_lock_is_passed_on(&t->ticket)) {
        batcher_hurry(c->batcher);
    }
}

static void on_commit_encoded(struct attempt *a, const struct error *failed)
{
    struct txn *t = transaction_of(a);
    const struct open_transaction_work work = open_transaction_work(t->open);
    struct batcher_answer refused = {.result = NULL};

    if (t->is_cancelled) {
        txn_fail_commit(t, t->failure);
        return;
    }
    t->commit = (struct trials_command){
        .bytes = a->command.data,
        .len = a->command.len,
        .deadline_ms = env_now_ms(a->context->env) + 2 * txn_timeout_ms(a->context),
        .requester = a->body->requester,
        .ran = {.elapsed_ns = work.elapsed_ns > t->tried_ns ? work.elapsed_ns : t->tried_ns,
                .disk_bytes = work.disk_bytes,
                .lacks_calls = t->tried_ns == 0 && open_transaction_has_calls(t->open),
                .only_calls = t->only_calls},
        .wanted_commands = group_size(t),
        .is_chained = t->kind == TXN_EXCLUSIVE,
        .done = on_committed,
        .release_lock = t->kind == TXN_CONCURRENT || t->only_calls ? release_lock_for_trial : NULL,
    };
    bool is_too_late = !txn_is_in_term(t); /* the next leader may have told the client of a rollback */
    if (is_too_late) {
        refused.error = txn_not_leader;
    } else if (failed != NULL) {
        refused.error = *failed;
    } else if (push_commit(t, &t->decoded, &refused.error) == 0) {
        t->is_submitted = t->kind == TXN_EXCLUSIVE && t->listing.large == NULL;
        if (t->is_submitted) {
            exclusive_offer_lock(t);
        }
        return;
    }
    on_committed(&t->commit, &refused);
}

/* No timeout withdraws a COMMIT, so this node knows its outcome for as long as it is the leader. A concurrent
 * one fits into an entry, and is encoded at once: it must reach the log in the order of the checks. */
static void submit_commit(struct txn *t)
{
    size_t bytes = t->kind == TXN_EXCLUSIVE ? open_transaction_work(t->open).bytes : 0;

    assert(t->state == TXN_COMMITTING);
    t->commit_version = command_version_next(t->owner->context);
    attempt_encode(&t->part->attempt, bytes, encode_commit, on_commit_encoded);
}

/* Fails a COMMIT that has stored nothing, which ends the transaction. */
static void txn_fail_commit(struct txn *t, enum stream_failure failure)
{
    struct transaction_part *part = t->part;
    struct stream_run *run = &part->attempt.run;
    const char *why = stream_failure_text(failure);

    stream_run_end_transaction(run);
    if (failure == STREAM_CONFLICT) {
        stream_run_fail(run, stream_failure_code(failure), "%s (at: %s)", why, record_conflict(t));
        txn_end(t, C_CONFLICT);
    } else {
        struct error blocked;
        bool is_blocked = failure == STREAM_LOCK_TIMEOUT &&
                          long_writes_explain_wait(t->owner->context->long_writes,
                                                   txn_now_ms(t) - t->wait_began_ms, &blocked);

        stream_run_fail(run, stream_failure_code(failure), "%s", is_blocked ? blocked.text : why);
        txn_end_failed(t, failure);
    }
    transaction_part_finish(part, NULL);
}

static bool concurrent_validated(struct txn *t, enum validation_result how)
{
    assert(t->state == TXN_COMMITTING);
    if (how == VALIDATION_PASSED && (t->is_cancelled || !txn_is_in_term(t))) {
        validation_queue_ended(&t->owner->validation_queue, &t->validation, false, false);
    }
    if (how == VALIDATION_LATER || !txn_is_in_term(t)) {
        txn_fail_request(t, STREAM_OTHER_LEADER);
    } else if (t->is_cancelled) {
        txn_fail_commit(t, t->failure);
    } else if (how == VALIDATION_PASSED) {
        return true;
    } else if (how == VALIDATION_TOO_SLOW) {
        concurrent_upgrade(t);
    } else {
        txn_fail_commit(t, how == VALIDATION_CONFLICT ? STREAM_CONFLICT : STREAM_LOST);
    }
    return false;
}

static void on_validated(struct queued_commit *validation, enum validation_result how)
{
    struct txn *t = CONTAINER_OF(validation, struct txn, validation);

    if (concurrent_validated(t, how)) {
        submit_commit(t);
    }
}

static void txn_commit(struct txn *t)
{
    txn_set_state(t, TXN_COMMITTING);
    t->wait_began_ms = txn_now_ms(t);
    txn_allow_checkpoints(t);
    if (t->kind == TXN_CONCURRENT) {
        t->validation = (struct queued_commit){
            .open = t->open, .rights = t->part->attempt.run.rights, .validated = on_validated};
        validation_queue_add(&t->owner->validation_queue, &t->validation);
    } else {
        submit_commit(t);
    }
}

/* A COMMIT that is being checked, encoded or sent in parts fails when that step has ended. */
static void txn_commit_abort_for_operator(struct listing *listing, enum stream_failure failure)
{
    struct txn *t = CONTAINER_OF(listing, struct txn, listing);

    if (t->state != TXN_COMMITTING) {
        txn_abort(t, failure);
    } else if (validation_queue_withdraw(&t->owner->validation_queue, &t->validation)) {
        txn_fail_commit(t, failure);
    } else {
        t->is_cancelled = true;
        t->failure = failure;
        open_transaction_stop(t->open, failure);
        long_writes_remove(&t->listing.write);
        if (t->kind == TXN_EXCLUSIVE) {
            release_lock(t);
        }
    }
}

/* ---- waiting for lower ids ---- */

static bool must_yield(struct txn *t)
{
    uint64_t now = txn_now_ms(t);

    t->order.waited_ms = now - t->wait_began_ms;
    t->order.timeout_ms = t->part->attempt.body->timeout_ms;
    LIST_EACH (&t->owner->all, link) {
        const struct txn *o = CONTAINER_OF(link, struct txn, link);

        if (o == t || o->kind != TXN_CONCURRENT || o->is_aborted || !txn_is_open(o) ||
            o->state == TXN_COMMITTING) {
            continue;
        }
        enum open_transaction_state state = o->waits_for_ids ? OPEN_WAITS_TO_COMMIT : OPEN_IDLE;
        const struct id_order_other other = {.open = o->open,
                                             .locks = &o->locks,
                                             .state = o->state == TXN_RUNNING ? OPEN_RUNS : state,
                                             .age_ms = now - o->since_ms,
                                             .idle_ms = now - o->active_ms};
        if (id_order_yields(&t->order, &other)) {
            return true;
        }
    }
    return false;
}

static bool concurrent_wait_for_ids(struct txn *t)
{
    t->wait_began_ms = t->waits_for_ids ? t->wait_began_ms : txn_now_ms(t);
    t->waits_for_ids = must_yield(t);
    if (t->waits_for_ids) {
        txn_set_state(t, TXN_BLOCKED);
        txn_allow_checkpoints(t);
        txn_block(t);
    }
    return t->waits_for_ids;
}

/* The next step of T is its COMMIT, or needs the turn. */
static void commit_or_upgrade(struct txn *t)
{
    struct transactions *ts = t->owner;
    bool is_concurrent = t->kind == TXN_CONCURRENT;

    list_remove(&t->blocked);
    if (is_concurrent && concurrent_wait_for_ids(t)) {
        return;
    }
    if (t->end == OPEN_NEEDS_WRITE_LOCK) {
        concurrent_upgrade(t);
    } else {
        txn_commit(t);
        ts->wakes_again = ts->wakes_again || (is_concurrent && !list_empty(&ts->blocked));
        txn_wake_if_released(ts);
    }
}

/* ---- the early turn of a deferred transaction ---- */

static bool txn_runs_long(const struct txn *t)
{
    return t->is_on_thread && txn_now_ms(t) - t->run_ms >= LONG_MS;
}

static struct early_lock_holder deferred_lock_holder(const struct transactions *ts)
{
    const struct write_lock_ticket *ticket = write_lock_holder(ts->context->write_lock);

    if (ticket == NULL || ticket->is_for_validation) {
        return (struct early_lock_holder){.early = NULL};
    }
    const struct txn *t = CONTAINER_OF(ticket, struct txn, ticket);
    return (struct early_lock_holder){.early = t->kind == TXN_DEFERRED ? t->early : NULL,
                                      .runs_long = txn_runs_long(t)};
}

/* Returns false if T must wait for a lock or for the turn. */
static bool may_read(struct txn *t)
{
    struct transactions *ts = t->owner;
    enum early_lock_next next =
        early_lock_before_read(t->early, deferred_lock_holder(ts), &ts->locks, &t->locks);

    if (next == EARLY_LOCK_ASK) {
        metric_add(&ts->counters[C_EARLY_LOCKS], 1);
        return take_lock(t);
    }
    return next == EARLY_LOCK_READ;
}

/* As for an exclusive BEGIN, the wait for the turn does not count for the transaction's timeout. */
static void exempt_wait(struct txn *t)
{
    t->renewed_ms += txn_now_ms(t) - t->wait_began_ms;
}

static void leave_queue(struct txn *t)
{
    exempt_wait(t);
    write_lock_release(t->owner->context->write_lock, &t->ticket);
    list_push(&t->owner->blocked, &t->blocked);
}

/* Lets the unknown reads in the queue run without the turn, so that a write waits for only one of them. */
static void dismiss_unknown_reads(struct transactions *ts)
{
    LIST_EACH (&ts->all, link) {
        struct txn *t = CONTAINER_OF(link, struct txn, link);

        if (write_lock_is_queued(&t->ticket) && t->ticket.is_low_priority) {
            t->early->skips_locks = true;
            leave_queue(t);
        }
    }
}

/* Ends the early turn of T if it is over, or has come too late. */
static void review_early_lock(struct txn *t)
{
    bool is_over = early_lock_is_overdue(t->early);

    if (is_over) {
        dismiss_unknown_reads(t->owner);
    }
    if (is_over || (t->state == TXN_IDLE && open_transaction_work(t->open).is_behind)) {
        t->early->skips_locks = true;
        write_lock_release(t->owner->context->write_lock, &t->ticket);
    }
}

/* Ends a wait of T's read that no longer makes sense. A read does not fail for want of the turn or a lock: it
 * runs shortly before its timeout. */
static void review_wait(struct txn *t)
{
    uint64_t timeout_ms = t->part->attempt.body->timeout_ms;

    t->early->skips_locks = t->early->skips_locks ||
                            txn_now_ms(t) - t->active_ms + timeout_ms / 10 + READ_MARGIN_MS >= timeout_ms;
    if (write_lock_is_queued(&t->ticket) && !early_lock_is_wanted(t->early, deferred_lock_holder(t->owner))) {
        leave_queue(t);
    }
}

static void deferred_poll(struct txn *t)
{
    if (write_lock_is_granted(&t->ticket)) {
        review_early_lock(t);
    } else if (t->state == TXN_BLOCKED && t->end != OPEN_NEEDS_WRITE_LOCK) {
        review_wait(t);
    }
}

/* Tells read_locks.h whether it makes sense to wait for T. */
static void review_read_locks(struct txn *t, bool is_lock_delayed)
{
    bool needs_write_lock = write_lock_is_requested(&t->ticket) || t->state == TXN_COMMITTING;

    t->locks.is_delayed = txn_runs_long(t) || (needs_write_lock && is_lock_delayed);
    if (t->began_as == TXN_DEFERRED) {
        read_locks_keep(&t->locks, t->state != TXN_IDLE ? txn_now_ms(t) : t->run_ms);
    }
}

/* ---- statements ---- */

static bool txn_is_confirmed(struct txn *t)
{
    t->is_confirmed = t->is_confirmed || leader_check_confirms(&t->owner->leader_check, &t->began);
    return t->is_confirmed;
}

/* True if a majority must confirm the leader before the client is answered. Otherwise:
 * 1. This node is deposed without noticing, and the new leader acknowledges a write.
 * 2. A transaction begins here, reads the old rows, and ends without a log entry.
 * 3. Its client acts on rows that lack an acknowledged write. */
static bool txn_must_confirm(struct txn *t)
{
    bool ends_without_entry = t->end == OPEN_IS_DONE || t->end == OPEN_ENDED;

    return open_transaction_work(t->open).has_run && (t->began_as != TXN_CONCURRENT || ends_without_entry) &&
           !txn_is_confirmed(t);
}

static bool exclusive_waits_for_predecessor(const struct txn *t)
{
    return t->chain.predecessor != NULL && !t->chain.is_orphan &&
           (t->end == OPEN_NEEDS_PREDECESSOR ||
            chain_withholds(&t->chain, &t->part->attempt.run, &t->first_step));
}

static void exclusive_settle_request(struct txn *t)
{
    struct transaction_part *part = t->part;
    struct stream_run *run = &part->attempt.run;

    if (t->chain.is_orphan) {
        bool is_known =
            command_version_has(command_version_next(t->owner->context), ABILITY_FAILED_PREDECESSOR);

        stream_run_rewind(run, &t->first_step);
        stream_fail(&run->stream, is_known ? STREAM_ORPHANED : STREAM_CHANGED);
    } else if (t->chain.has_inherited) {
        attempt_note_index(&part->attempt,
                           txn_applied_index(t->owner)); /* it has seen more than its snapshot */
    }
}

static void begin_confirming(struct txn *t)
{
    txn_set_state(t, TXN_CONFIRMING);
    t->wait_began_ms = txn_now_ms(t);
    list_push(&t->owner->blocked, &t->blocked);
}

/* The steps of T's request have ended, or the next one is its COMMIT. */
static void txn_run_finish(struct txn *t)
{
    struct transaction_part *part = t->part;
    struct error e = txn_not_leader;

    assert((t->state == TXN_RUNNING || t->state == TXN_CONFIRMING) && part != NULL);
    struct stream_run *run = &part->attempt.run;
    list_remove(&t->blocked);
    if (!txn_is_in_term(t) || stream_run_check(run, &e) != 0) {
        txn_end_failed(t, e.code == Q_NOT_LEADER ? STREAM_OTHER_LEADER : STREAM_LOST);
        transaction_part_finish(part, &e);
        return;
    }
    if (exclusive_waits_for_predecessor(t)) {
        begin_confirming(t);
        batcher_hurry(t->owner->context->batcher);
        return;
    }
    exclusive_settle_request(t);
    if (t->is_aborted && run->stream.phase == STREAM_OPEN) {
        stream_fail(&run->stream, t->failure);
    }
    if (run->stream.phase == STREAM_FAILED) {
        txn_end_failed(t, run->stream.failure);
    } else if (t->end == OPEN_IS_LONG || t->end == OPEN_NEEDS_PREDECESSOR) {
        txn_run_resume(t);
        return;
    } else if (t->end == OPEN_NEEDS_WRITE_LOCK && t->kind == TXN_DEFERRED) {
        deferred_upgrade(t);
        return;
    } else if (t->end == OPEN_NEEDS_WRITE_LOCK || (t->end == OPEN_COMMITS && !txn_must_confirm(t))) {
        commit_or_upgrade(t);
        return;
    } else if (txn_must_confirm(t)) {
        begin_confirming(t);
        if (!leader_check_has_entry(&t->owner->leader_check, &t->began)) {
            leader_check_ask(&t->owner->leader_check, &t->began); /* with an entry, the next poll asks */
        }
        return;
    } else if (t->end != OPEN_CONTINUES) {
        txn_end(t, t->end == OPEN_IS_DONE ? C_COMMITTED : C_ROLLED_BACK);
    } else {
        txn_set_state(t, TXN_IDLE);
        t->request++;
        t->part = NULL;
        part->transaction = NULL;
    }
    transaction_part_finish(part, NULL);
}

static void run_on_thread(struct env_work *work)
{
    struct txn *t = CONTAINER_OF(work, struct txn, work);

    if (work->brief_ms > 0 && open_transaction_work(t->open).is_long) {
        work->again = true;
        return;
    }
    t->end = open_transaction_run(t->open, &t->part->attempt.run, t->time_ms, t->disk_bytes);
}

static void exclusive_renew_timeout(struct txn *t, uint64_t rows)
{
    if (rows >= t->renewed_rows + OPEN_TRANSACTION_BULK_ROWS) {
        t->renewed_ms = txn_now_ms(t);
        t->renewed_rows = rows;
        t->renewed_exempt_ms = t->exempt_ms;
    }
}

static void run_done(struct env_work *work)
{
    struct txn *t = CONTAINER_OF(work, struct txn, work);
    const struct open_transaction_work done = open_transaction_work(t->open);

    assert(t->state == TXN_RUNNING);
    attempt_note_index(&t->part->attempt, done.index);
    t->exempt_ms = txn_exempt_ms(t);
    t->owner->exclusive_runs -= t->is_on_thread && t->kind == TXN_EXCLUSIVE;
    if (t->is_on_thread && work->thread == ENV_SIDE_TRIAL) {
        t->owner->uses_side_thread = false;
    }
    t->is_on_thread = false;
    if (t->kind == TXN_EXCLUSIVE) {
        exclusive_renew_timeout(t, done.rows_affected);
    }
    txn_run_finish(t);
}

static enum step_kind transaction_part_next_step(const struct transaction_part *part)
{
    struct cursor left = part->attempt.run.left;
    struct step step = {.kind = STEP_NOTHING};

    steps_next(&left, &step);
    return step.kind;
}

static bool concurrent_may_run(struct txn *t)
{
    struct transactions *ts = t->owner;
    uint64_t needs = 0;

    bool may = txn_delay_checkpoints(t) &&
               read_locks_take(&ts->locks, &t->locks, t->part->attempt.run.left, txn_now_ms(t), &needs);
    open_transaction_need(t->open, needs);
    return may;
}

static bool deferred_may_run(struct txn *t)
{
    return may_read(t) && txn_delay_checkpoints(t);
}

/* Acquires what the next steps of T need. Returns false if T must wait. */
static bool may_run(struct txn *t)
{
    if (txn_applied_index(t->owner) < t->read_index) {
        return false;
    }
    if (t->kind == TXN_READ_ONLY || t->kind == TXN_EXCLUSIVE || t->end == OPEN_IS_LONG) {
        return true;
    }

    return t->kind == TXN_DEFERRED ? deferred_may_run(t) : concurrent_may_run(t);
}

/* A concurrent transaction that begins with a read may end without an entry. If it is the only one, no other
 * transaction's entry will confirm the leader for it. */
static bool confirms_early(const struct txn *t)
{
    return t->began_as != TXN_CONCURRENT ||
           (transaction_part_next_step(t->part) == STEP_READ && !open_transaction_work(t->open).has_run &&
            t->owner->open[TXN_CONCURRENT] == 1);
}

/* A transaction that may only read must not wait behind a long statement. */
static enum env_thread choose_thread(const struct txn *t)
{
    bool is_long = open_transaction_work(t->open).is_long;

    if (t->kind == TXN_EXCLUSIVE ||
        (t->kind == TXN_CONCURRENT && !is_long && t->owner->exclusive_runs == 0)) {
        return ENV_TRANSACTION;
    }
    return is_long && write_lock_is_granted(&t->ticket) && !t->owner->uses_side_thread ? ENV_SIDE_TRIAL
                                                                                       : ENV_READER;
}

/* Sends the request of T to a thread, or leaves it blocked. */
static void txn_run_resume(struct txn *t)
{
    struct context *c = t->owner->context;
    bool full;

    txn_set_state(t, TXN_BLOCKED);
    if (!may_run(t)) {
        if (write_lock_is_queued(&t->ticket)) {
            list_remove(&t->blocked);
        } else {
            txn_block(t);
        }
        return;
    }
    list_remove(&t->blocked);
    if (confirms_early(t) && !txn_is_confirmed(t)) {
        leader_check_ask(&t->owner->leader_check, &t->began);
    }
    if (t->chain.predecessor == NULL) {
        open_transaction_settle(t->open);
    }
    enum env_thread thread = choose_thread(t);
    txn_set_state(t, TXN_RUNNING);
    t->owner->exclusive_runs += t->kind == TXN_EXCLUSIVE;
    t->owner->uses_side_thread = t->owner->uses_side_thread || thread == ENV_SIDE_TRIAL;
    t->is_on_thread = true;
    t->run_ms = txn_now_ms(t);
    t->time_ms = clocks_time_ms(c->clocks);
    t->disk_bytes = capacity_for_write(c, true, &full);
    t->work = (struct env_work){.run = run_on_thread,
                                .done = run_done,
                                .thread = thread,
                                .is_urgent = thread == ENV_TRANSACTION,
                                .holds_up_others = exclusive_is_contended(t)};
    env_run(c->env, &t->work);
}

static void txn_run_request(struct txn *t, struct transaction_part *part)
{
    assert(t->state == TXN_IDLE || t->state == TXN_WAITING);
    txn_set_state(t, TXN_RUNNING);
    t->part = part;
    t->active_ms = txn_now_ms(t);
    t->abandoned_ms = 0;
    t->only_calls = part->attempt.run.rights != NULL && !rights_have(part->attempt.run.rights, RIGHT_EXECUTE);
    t->end = OPEN_CONTINUES;
    t->first_step = stream_run_mark(&part->attempt.run);
    part->transaction = t;
    if (t->began_as == TXN_DEFERRED) {
        predictor_add_request(&t->owner->predictor, &t->early->trace, part->attempt.run.left);
    }
    if (open_transaction_run_at_once(t->open, &part->attempt.run, &t->end)) {
        run_done(&t->work);
    } else {
        txn_run_resume(t);
    }
}

/* ---- BEGIN ---- */

static void concurrent_begin(struct txn *t)
{
    struct transactions *ts = t->owner;

    ts->concurrent_ms = t->since_ms;
    row_ids_watch(store_row_ids(ts->context->store), true);
}

static void begin_now(struct txn *t)
{
    struct transactions *ts = t->owner;
    struct stream_run *steps = &t->part->attempt.run;

    assert(t->state == TXN_WAITING);
    list_remove(&t->blocked);
    t->since_ms = t->renewed_ms = txn_now_ms(t);
    ts->context->handover->open++;
    ts->open[t->kind]++;
    metric_add(&ts->counters[G_OPEN], 1);
    if (t->kind == TXN_CONCURRENT) {
        concurrent_begin(t);
    } else if (!txn_is_confirmed(t) &&
               (t->kind == TXN_READ_ONLY || write_lock_waiters(ts->context->write_lock) == 0)) {
        /* Otherwise the entry of another transaction will confirm the leader. */
        leader_check_ask(&ts->leader_check, &t->began);
    }
    steps->stream.phase = STREAM_OPEN;
    steps->stream.term = t->term;
    steps->stream.transaction = t->number;
    if (transaction_part_next_step(t->part) != STEP_SAVEPOINT) {
        stream_run_succeed(steps);
    }
    txn_run_request(t, t->part);
}

static bool txn_is_held_back(struct txn *t)
{
    struct transactions *ts = t->owner;

    return handover_blocks_transactions(ts->context) ||
           (t->kind != TXN_READ_ONLY && reruns_hold(&ts->reruns, ts->context, t->id));
}

static bool has_free_place(const struct txn *t)
{
    const struct transactions *ts = t->owner;
    unsigned max = ts->context->config->concurrent_max,
             taken = ts->open[TXN_CONCURRENT] + ts->open[TXN_DEFERRED];

    if (t->kind == TXN_CONCURRENT || t->kind == TXN_DEFERRED) {
        return taken < TRANSACTIONS_CONCURRENT_MAX && (max == 0 || taken < max);
    }
    return t->kind != TXN_READ_ONLY || ts->open[TXN_READ_ONLY] < TRANSACTIONS_READ_ONLY_MAX;
}

static void txn_begin_retry(struct txn *t)
{
    assert(t->state == TXN_WAITING);
    assert(!write_lock_is_requested(&t->ticket));
    if (txn_is_held_back(t) || !has_free_place(t)) {
        txn_block(t);
        return;
    }
    list_remove(&t->blocked);
    if (t->kind != TXN_EXCLUSIVE || write_lock_take(t->owner->context->write_lock, &t->ticket)) {
        begin_now(t);
    }
}

static void deferred_on_lock(struct txn *t)
{
    exempt_wait(t);
    open_transaction_need_newest(t->open);
    if (t->end == OPEN_NEEDS_WRITE_LOCK) {
        exclusive_upgrade(t);
    } else {
        t->owner->resume(t);
    }
}

static void on_lock(struct write_lock_ticket *ticket, bool has)
{
    struct txn *t = CONTAINER_OF(ticket, struct txn, ticket);

    if (!has || !txn_is_in_term(t)) {
        txn_abort(t, STREAM_OTHER_LEADER);
        return;
    }
    open_transaction_track_rw_set(t->open); /* others want the turn, too, so it may get a successor */
    if (t->kind == TXN_DEFERRED) {
        deferred_on_lock(t);
    } else if (t->state != TXN_WAITING) {
        exclusive_upgrade(t);
    } else if (txn_is_held_back(t)) {
        write_lock_release(t->owner->context->write_lock, ticket);
        txn_begin_retry(t);
    } else {
        begin_now(t);
    }
}

/* Fails the BEGIN. The stream continues without a transaction only if its client is prepared for that. */
static void txn_begin_refuse(struct transaction_part *part, const struct error *why)
{
    struct stream_run *run = &part->attempt.run;
    struct cursor left = run->left;
    struct step step;

    if (command_version_has(command_version_next(part->attempt.context), ABILITY_KEPT_FAILURES) &&
        steps_trust_begin(left, run->number) && steps_next(&left, &step)) {
        stream_run_fail_begin(&run->stream, &step);
    }
    stream_run_refuse(run, why);
    part->done(part, NULL);
}

/* An account that may only call must not keep the writers of tables waiting. */
static bool only_calls(const struct transaction_part *part)
{
    return stream_run_only_calls(&part->attempt.run) &&
           command_version_has(command_version_next(part->owner->context), ABILITY_CALLS_AT_COMMIT);
}

/* The kind of the transaction that PART begins, if that may write. Until the command version has the ability,
 * it is exclusive, which is also correct. So is a deferred one whose first request writes. */
static enum txn_kind txn_begin_kind(const struct transaction_part *part)
{
    unsigned version = applier_position(part->owner->context->applier)->command_version;
    struct cursor left = part->attempt.run.left;
    struct step step;

    if (!command_version_has(version, ABILITY_CHAIN) || !steps_next(&left, &step)) {
        return TXN_EXCLUSIVE;
    }
    enum stream_begins begins = stream_run_begins(&part->attempt.run, &step);
    if (begins == STREAM_BEGINS_CONCURRENT || only_calls(part)) {
        return TXN_CONCURRENT;
    }
    return begins == STREAM_BEGINS_DEFERRED && command_version_has(version, ABILITY_DEFERRED) &&
                   !predictor_sees_write(left)
               ? TXN_DEFERRED
               : TXN_EXCLUSIVE;
}

static void deferred_init(struct txn *t, struct early_lock *early)
{
    t->early = early;
    early->context = t->owner->context;
    early->predictor = &t->owner->predictor;
    early->open = t->open;
    early->ticket = &t->ticket;
    early->trace.account = t->account;
}

static int create_transaction(struct transaction_part *part, bool writes, struct error *e)
{
    struct transactions *ts = part->owner;
    struct context *c = ts->context;
    const struct stream_request_body *body = part->attempt.body;
    uint64_t entry = consensus_entry_max(c->consensus),
             entry_bytes = entry > ENTRY_EXTRA ? entry - ENTRY_EXTRA : 0;
    uint64_t bytes = c->config->transaction_bytes > 0 ? c->config->transaction_bytes : BYTES_MAX;
    enum txn_kind kind = writes ? txn_begin_kind(part) : TXN_READ_ONLY;
    struct open_transaction_config config = {
        .writes = writes,
        .concurrent = kind == TXN_CONCURRENT,
        .deferred = kind == TXN_DEFERRED,
        .by_savepoint = transaction_part_next_step(part) == STEP_SAVEPOINT,
        .command_version = command_version_next(c),
        .bytes_max = bytes < entry_bytes || command_version_has(command_version_next(c), ABILITY_BULK)
                         ? bytes
                         : entry_bytes,
        .entry_bytes = entry_bytes,
        .memory_max = write_memory_max(c, true),
    };
    struct txn *t = calloc(1, sizeof *t);
    struct early_lock *early = kind == TXN_DEFERRED ? calloc(1, sizeof *early) : NULL;

    env_random(c->env, config.seed, sizeof config.seed);
    if (t == NULL || (kind == TXN_DEFERRED && early == NULL) ||
        open_transaction_new(store_transactions(c->store), &config, &t->open, e)) {
        free(early);
        free(t);
        return error_set(e, Q_NOMEM, "out of memory for a transaction");
    }
    t->owner = ts;
    t->part = part;
    memcpy(t->id, body->stream.id, sizeof t->id);
    t->account = body->account;
    if (writes && cursor_left(&body->requester.account) > 0) {
        snprintf(t->listing.account, sizeof t->listing.account, "%.*s",
                 (int)cursor_left(&body->requester.account), (const char *)body->requester.account.p);
    }
    t->request = body->stream.request;
    t->term = consensus_term(c->consensus);
    t->number = ++ts->numbers;
    t->since_ms = env_now_ms(c->env);
    t->kind = t->began_as = kind;
    if (early != NULL) {
        deferred_init(t, early);
    }
    t->began = leader_check_now(&ts->leader_check);
    t->read_index = long_entries_read_index(c, consensus_commit(c->consensus));
    list_init(&t->blocked);
    t->chain.open = t->order.open = t->open;
    t->order.locks = &t->locks;
    t->listing.context = c;
    t->listing.stop = txn_commit_abort_for_operator;
    t->ticket = (struct write_lock_ticket){
        .notify = on_lock,
        .passes_on = exclusive_passes_lock_on,
        .is_exclusive = true,
        .is_low_priority = kind == TXN_DEFERRED,
        .client = body->account != 0 ? body->account : XXH3_64bits(t->id, sizeof t->id) | 1};
    list_push(&ts->all, &t->link);
    list_push(&ts->by_id[t->id[0]], &t->same_id);
    part->transaction = t;
    return 0;
}

/* IS_CONFIRMED is true if a majority has confirmed the leader since the request arrived. */
static void txn_begin(struct transaction_part *part, bool is_confirmed)
{
    struct transactions *ts = part->owner;
    bool writes = transaction_part_next_step(part) != STEP_BEGIN_READONLY &&
                  (stream_run_may_write(&part->attempt.run) || only_calls(part));
    struct error e;

    if (!writes && ts->open[TXN_READ_ONLY] >= TRANSACTIONS_READ_ONLY_MAX) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": %d transactions that only read are open, the limit",
                  TRANSACTIONS_READ_ONLY_MAX);
        txn_begin_refuse(part, &e);
        return;
    }
    if (create_transaction(part, writes, &e)) {
        txn_begin_refuse(part, &e);
        return;
    }
    struct txn *t = part->transaction;
    t->is_confirmed = is_confirmed;
    t->read_index = is_confirmed ? 0 : t->read_index;
    txn_begin_retry(t);
}

/* True if this node has applied all entries that were committed before its term, and would serve a read. */
static bool may_begin_unconfirmed(const struct transaction_part *part)
{
    const struct context *c = part->owner->context;

    return applier_position(c->applier)->term == part->term && requests_may_read(c->requests);
}

/* ---- requests ---- */

/* Why this node does not have the transaction of STREAM. */
static enum stream_failure failure_of(const struct transactions *ts, const struct stream *stream)
{
    unsigned at = stream->transaction % TRANSACTIONS_FAILURES_KEPT;

    if (stream->term != consensus_term(ts->context->consensus)) {
        return STREAM_OTHER_LEADER;
    }
    return ts->failed[at].number == stream->transaction ? ts->failed[at].failure : STREAM_LOST;
}

/* Fails PART's stream, whose transaction this node does not have. */
static void fail_unknown(struct transaction_part *part)
{
    struct transactions *ts = part->owner;
    struct stream *stream = &part->attempt.run.stream;

    stream_fail(stream, failure_of(ts, stream));
    if (stream->failure == STREAM_OTHER_LEADER) {
        reruns_expect(&ts->reruns, ts->context, stream->id);
    }
    part->done(part, NULL);
}

static void on_recalled(struct attempt *a, const struct cursor *result, const struct error *failed)
{
    struct transaction_part *part = CONTAINER_OF(a, struct transaction_part, attempt);
    struct error e;

    if (failed != NULL) {
        part->done(part, failed);
    } else if (result != NULL) {
        part->done(part, transaction_part_take_response(part, *result, &e) != 0 ? &e : NULL);
    } else if (!txn_node_leads(a->context) || consensus_term(a->context->consensus) != part->term) {
        part->done(part, &txn_not_leader); /* another leader may have committed it since the read */
    } else if (a->run.stream.phase == STREAM_OPEN) {
        fail_unknown(part);
    } else {
        txn_begin(part, true);
    }
}

/* The transaction of a stream, or NULL. */
static struct txn *transactions_find(const struct transactions *ts, const uint8_t id[STREAM_ID_BYTES],
                                     uint64_t account)
{
    LIST_EACH (&ts->by_id[id[0]], link) {
        struct txn *t = CONTAINER_OF(link, struct txn, same_id);

        if (t->state != TXN_DISCARDING && !t->is_aborted && t->account == account &&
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
    struct txn *t = transactions_find(ts, stream->id, a->body->account);
    bool open = stream->phase == STREAM_OPEN;
    struct error e;

    part->owner = ts;
    part->term = consensus_term(ts->context->consensus);
    part->key_step = open ? ATTEMPT_OPEN_BEFORE : a->run.number;
    part->start = stream_run_mark(&a->run);
    part->has_key = false;
    if (!txn_node_leads(ts->context) || stream->term > part->term) {
        part->done(part, &txn_not_leader);
    } else if (t != NULL && t->request > stream->request) {
        attempt_conflict(a, REPLAY_OTHER, &e);
        part->done(part, &e);
    } else if (t != NULL && (t->state == TXN_COMMITTING || (t->waits_for_ids && t->end == OPEN_COMMITS))) {
        error_set(&e, Q_BUSY, "an earlier request of this stream commits its transaction: try again");
        part->done(part, &e);
    } else if (t != NULL && open && t->state == TXN_IDLE && t->request == stream->request &&
               t->term == stream->term && t->number == stream->transaction) {
        txn_run_request(t, part);
    } else {
        if (t != NULL) {
            txn_abort(t, STREAM_LOST); /* its client has continued without it */
        }
        /* A late attempt at a concurrent transaction that commits nothing blocks no other transaction. */
        bool may_be_late = a->summary.writes_before > a->run.number + 1 &&
                           (open || a->summary.writes_after_end || txn_begin_kind(part) != TXN_CONCURRENT);
        /* A COMMIT's key is looked up before its transaction is reported as lost. Otherwise:
         * 1. The old leader commits the transaction, and its answer is lost.
         * 2. The client repeats the COMMIT here, and is told that the transaction was rolled back.
         * 3. The client runs the transaction again, which stores its rows twice. */
        if (a->summary.commits || may_be_late) {
            attempt_recall(a, part->key_step, on_recalled);
        } else if (open) {
            fail_unknown(part);
        } else if (may_begin_unconfirmed(part)) {
            txn_begin(part, false);
        } else {
            attempt_confirm(a, on_recalled);
        }
    }
}

void transactions_abandon(struct transaction_part *part)
{
    static const struct error left = {.code = Q_TIMEOUT, .text = "nobody waits for this request any more"};
    struct txn *t = part->transaction;

    if (t == NULL) {
        return;
    }
    if (t->state == TXN_WAITING) {
        txn_cancel_begin(t);
        part->done(part, &left);
    } else if (t->kind == TXN_DEFERRED && t->state == TXN_BLOCKED && part->key_step != ATTEMPT_OPEN_BEFORE) {
        txn_end(t, C_FAILED); /* its BEGIN has no answer yet, so a repeat begins it again */
        transaction_part_finish(part, &left);
    } else {
        t->abandoned_ms = txn_now_ms(t);
    }
}

void transactions_resume(struct transaction_part *part)
{
    if (part->transaction != NULL) {
        part->transaction->abandoned_ms = 0;
    }
}

void transactions_fail_stream(struct transactions *ts, const struct stream_request_body *body)
{
    struct txn *t = transactions_find(ts, body->stream.id, body->account);

    if (t != NULL && t->state != TXN_WAITING && t->request <= body->stream.request + 1) {
        txn_abort(t, STREAM_LOST);
    } else if (t != NULL && t->state == TXN_WAITING &&
               t->part->attempt.body->stream.request == body->stream.request) {
        struct transaction_part *part = txn_cancel_begin(t);
        struct error e;

        /* After the error of stop_transaction(), the client's node would send the request again. */
        attempt_conflict(&part->attempt, REPLAY_OTHER, &e);
        part->done(part, &e);
    }
}

/* ---- waking and time limits ---- */

static void txn_run_wake(struct txn *t)
{
    if (t->state == TXN_BLOCKED && t->waits_for_ids) {
        commit_or_upgrade(t);
    } else if (t->state == TXN_BLOCKED) {
        txn_run_resume(t);
    } else if (t->state == TXN_CONFIRMING && !exclusive_waits_for_predecessor(t) && !txn_must_confirm(t)) {
        txn_run_finish(t);
    }
}

static void wake_one(struct txn *t)
{
    if (t->state != TXN_WAITING) {
        txn_run_wake(t);
    } else if (txn_is_in_term(t)) {
        txn_begin_retry(t);
    }
}

/* Callbacks may end other transactions, and add new ones. */
void transactions_wake(struct context *c)
{
    struct transactions *ts = c->transactions;
    struct list pending, *link;

    if (ts == NULL || ts->is_waking) {
        return;
    }
    ts->is_waking = true;
    do {
        ts->wakes_again = false;
        list_take(&pending, &ts->blocked);
        while ((link = list_pop(&pending)) != NULL) {
            list_push(&ts->blocked, link);
            wake_one(CONTAINER_OF(link, struct txn, blocked));
        }
    } while (ts->wakes_again);
    ts->is_waking = false;
}

static void on_leader_confirmed(struct leader_check *l)
{
    transactions_wake(l->context);
}

static void txn_explain_lock_wait(const struct context *c, uint64_t ms, struct error *ret_why)
{
    if (!long_writes_explain_wait(c->long_writes, ms, ret_why)) {
        error_set(ret_why, Q_BUSY, WRITE_LOCK_BUSY ": other transactions had the turn to write for %.1f s",
                  (double)ms / 1000);
    }
}

static void time_out_begin(struct txn *t, uint64_t ms)
{
    struct error e;

    if (txn_is_held_back(t)) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": the leader was changing for %.1f s", (double)ms / 1000);
    } else if (t->kind == TXN_CONCURRENT || t->kind == TXN_DEFERRED) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": %u %s transactions, the limit, were open for %.1f s",
                  t->owner->open[TXN_CONCURRENT] + t->owner->open[TXN_DEFERRED],
                  t->kind == TXN_DEFERRED ? "deferred" : "concurrent", (double)ms / 1000);
    } else {
        txn_explain_lock_wait(t->owner->context, ms, &e);
    }
    txn_begin_refuse(txn_cancel_begin(t), &e);
}

/* Returns true if T has ended. */
static bool end_if_unconfirmed(struct txn *t, bool is_late)
{
    static const struct error late = {.code = Q_TIMEOUT,
                                      .text = "no majority has confirmed the leader in time"};
    struct transaction_part *part = t->part;

    if (!txn_is_in_term(t)) {
        txn_run_finish(t);
    } else if (is_late) {
        txn_end_failed(t, STREAM_LOST);
        transaction_part_finish(part, &late);
    } else {
        leader_check_ask(&t->owner->leader_check, &t->began);
        return false;
    }
    return true;
}

static bool is_timed_out(const struct txn *t)
{
    const struct context *c = t->owner->context;
    uint64_t exempt = c->config->transaction_timeout_ms == 0 ? txn_exempt_ms(t) - t->renewed_exempt_ms : 0;

    return txn_now_ms(t) - t->renewed_ms >= txn_timeout_ms(c) + exempt;
}

/* Fails the first write of T. As in SQLite, the client may repeat it. But if further steps follow, T fails:
 * they would run without that write. */
static bool deferred_refuse_write(struct txn *t, uint64_t ms)
{
    struct stream_run *run = &t->part->attempt.run;
    struct error why;

    txn_explain_lock_wait(t->owner->context, ms, &why);
    stream_run_refuse(run, &why);
    if (cursor_left(&run->left) > 0) {
        txn_fail_request(t, STREAM_LOCK_TIMEOUT);
        return false;
    }
    leave_queue(t);
    txn_set_state(t, TXN_RUNNING);
    t->end = OPEN_CONTINUES;
    return true;
}

/* True if the client of T's request has left, and has not repeated it in time. */
static bool txn_is_abandoned(const struct txn *t)
{
    return t->abandoned_ms != 0 && txn_now_ms(t) - t->abandoned_ms >= ABANDONED_MS;
}

/* For a deferred transaction in the queue of the turn. Returns true if it has left it. One whose client has
 * left would take the turn, and leave it unused for seconds. */
static bool time_out_deferred_wait(struct txn *t)
{
    uint64_t ms = txn_now_ms(t) - t->active_ms;

    if (txn_is_abandoned(t)) {
        txn_fail_request(t, STREAM_LOST);
        return true;
    }
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): only a request can need the turn */
    if (t->end != OPEN_NEEDS_WRITE_LOCK || ms < t->part->attempt.body->timeout_ms) {
        return false;
    }
    if (deferred_refuse_write(t, ms)) {
        txn_run_finish(t);
    }
    return true;
}

/* Like a single write, a COMMIT that has released the turn is tried only while its client waits. Returns true
 * if T has ended. */
static bool end_abandoned_trial(struct txn *t)
{
    struct error ignored;

    if (!t->has_released_lock || t->listing.commit == NULL || t->listing.large != NULL ||
        !txn_is_abandoned(t) || !trials_is_being_tried(&t->commit)) {
        return false;
    }
    trials_withdraw(&t->commit, &ignored);
    txn_fail_commit(t, STREAM_LOST);
    return true;
}

/* True if T is exclusive, and must give way to a waiting write. If its account may only call, it holds the
 * write lock just to validate its reads. */
static bool exclusive_is_overdue(const struct txn *t)
{
    const struct write_lock *write_lock = t->owner->context->write_lock;

    return t->kind == TXN_EXCLUSIVE &&
           (t->only_calls ? write_lock_is_held_long(write_lock) && write_lock_is_wanted(write_lock)
                          : write_lock_is_overdue(write_lock, txn_exempt_ms(t)));
}

/* Returns true if T may be freed, and other transactions with it. */
static bool txn_timeouts_enforce(struct txn *t)
{
    uint64_t ms = txn_now_ms(t) - t->since_ms;
    bool is_late = t->part != NULL && txn_now_ms(t) - t->wait_began_ms >= t->part->attempt.body->timeout_ms;

    if (t->state == TXN_CONFIRMING) {
        return end_if_unconfirmed(t, is_late);
    }
    if (t->state == TXN_COMMITTING && (is_late || !txn_is_in_term(t)) &&
        validation_queue_withdraw(&t->owner->validation_queue, &t->validation)) {
        if (txn_is_in_term(t)) {
            txn_fail_commit(t, STREAM_LOCK_TIMEOUT);
        } else {
            txn_fail_request(t, STREAM_LOCK_TIMEOUT);
        }
        return true;
    }
    if (t->state == TXN_COMMITTING || t->state == TXN_DISCARDING || t->is_aborted) {
        return t->state == TXN_COMMITTING && end_abandoned_trial(t);
    }
    if (!txn_is_in_term(t)) {
        txn_abort(t, STREAM_OTHER_LEADER);
    } else if (t->state == TXN_WAITING && t->part != NULL && ms >= t->part->attempt.body->timeout_ms) {
        time_out_begin(t, ms);
    } else if (t->kind == TXN_DEFERRED && write_lock_is_queued(&t->ticket)) {
        return time_out_deferred_wait(t);
    } else if (t->state != TXN_WAITING && is_timed_out(t)) {
        txn_abort(t, STREAM_TIME_OVER);
    } else if (t->state != TXN_WAITING && exclusive_is_overdue(t)) {
        txn_abort(t, STREAM_LOCK_OVERDUE);
    } else if (t->is_on_thread && txn_is_abandoned(t) && open_transaction_migrates(t->open)) {
        txn_abort(t, STREAM_LOST);
    } else if (t->kind == TXN_CONCURRENT && write_lock_is_requested(&t->ticket) && is_late) {
        txn_abort(t, STREAM_LOCK_TIMEOUT);
    } else {
        return false;
    }
    return true;
}

static bool txn_has_had_lock(const struct txn *t)
{
    return write_lock_is_granted(&t->ticket) || write_lock_is_passed_on(&t->ticket);
}

static void concurrent_poll(struct transactions *ts, uint64_t now)
{
    ts->concurrent_ms = ts->open[TXN_CONCURRENT] > 0 ? now : ts->concurrent_ms;
    if (now - ts->concurrent_ms > WATCH_IDS_MS) {
        row_ids_watch(store_row_ids(ts->context->store), false);
    }
}

/* The COMMITs of concurrent transactions share the turn from their check on. */
static void update_listing(struct txn *t)
{
    listing_poll(&t->listing,
                 (struct listing_state){.open = t->open,
                                        .since_ms = t->since_ms,
                                        .has_lock = txn_has_had_lock(t) ||
                                                    t->validation.state == COMMIT_VALIDATING ||
                                                    t->validation.state == COMMIT_PENDING,
                                        .commits = t->state == TXN_COMMITTING,
                                        .steps = t->is_on_thread ? &t->part->attempt.body->steps : NULL});
}

void transactions_poll(struct transactions *ts)
{
    uint64_t now = env_now_ms(ts->context->env);

    reruns_poll(&ts->reruns, ts->context);
    for (struct list *link = ts->all.next; link != &ts->all;) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a transaction leaves the list before it is freed */
        link = txn_timeouts_enforce(CONTAINER_OF(link, struct txn, link)) ? ts->all.next : link->next;
    }
    bool is_delayed = early_lock_is_delayed(ts->context, deferred_lock_holder(ts));
    LIST_EACH (&ts->all, link) {
        struct txn *t = CONTAINER_OF(link, struct txn, link);

        if (t->kind == TXN_DEFERRED) {
            deferred_poll(t);
        }
        review_read_locks(t, is_delayed);
    }
    transactions_wake(ts->context);
    LIST_EACH (&ts->all, link) {
        struct txn *t = CONTAINER_OF(link, struct txn, link);

        if (txn_is_open(t) && !t->is_aborted && !t->is_cancelled) {
            update_listing(t);
        }
    }
    concurrent_poll(ts, now);
}

bool transactions_idle(const struct transactions *ts)
{
    return list_empty(&ts->all) && validation_queue_idle(&ts->validation_queue) &&
           leader_check_idle(&ts->leader_check);
}

void transactions_init(struct transactions *ts)
{
    list_init(&ts->all);
    for (unsigned i = 0; i <= UINT8_MAX; i++) {
        list_init(&ts->by_id[i]);
    }
    list_init(&ts->blocked);
    memcpy(ts->counters, counter_table, sizeof counter_table);
    ts->wake = transactions_wake;
    ts->resume = txn_run_resume;
    ts->validation_queue.context = ts->context;
    ts->leader_check = (struct leader_check){.context = ts->context, .confirmed_round = on_leader_confirmed};
    validation_queue_init(&ts->validation_queue);
    read_locks_init(&ts->locks);
}

void transactions_close(struct transactions *ts)
{
    while (!list_empty(&ts->all)) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each turn removes the first item of the list */
        txn_free(CONTAINER_OF(ts->all.next, struct txn, link));
    }
    validation_queue_close(&ts->validation_queue);
    leader_check_close(&ts->leader_check);
    conflict_stats_close(&ts->conflicts);
}

/* ---- invariants ---- */

/* What the transactions have, for a comparison with the counts that other modules keep. */
struct totals {
    unsigned open, of_kind[TXN_KINDS], delay_checkpoints, blocked;
    unsigned commits[COMMIT_STATES];
    unsigned holders, queued;               /* exclusive tickets that have the turn; that wait for it */
    unsigned passed;                        /* tickets that have passed it on */
    const struct write_lock_ticket *holder; /* one of the HOLDERS */
};

/* A transaction that waits in no list would never continue. */
static const char *check_waits(const struct txn *t)
{
    bool waits = t->state == TXN_WAITING || t->state == TXN_BLOCKED || t->state == TXN_CONFIRMING;
    bool may_queue = t->state == TXN_WAITING
                         ? t->kind == TXN_EXCLUSIVE
                         : t->state == TXN_BLOCKED && (t->kind == TXN_CONCURRENT || t->kind == TXN_DEFERRED);

    if (!list_empty(&t->blocked) + write_lock_is_queued(&t->ticket) != waits) {
        return "transactions: WAITING, BLOCKED and CONFIRMING wait in one list, and the other states in none";
    }
    if (write_lock_is_queued(&t->ticket) && (!may_queue || t->waits_for_ids)) {
        return "transactions: only an exclusive BEGIN and a BLOCKED concurrent or deferred transaction wait "
               "for the turn";
    }
    if (read_locks_is_waiting(&t->locks) && (t->state != TXN_BLOCKED || write_lock_is_requested(&t->ticket) ||
                                             (t->kind == TXN_CONCURRENT && !t->delays_checkpoints))) {
        return "transactions: a transaction that waits for a lock is BLOCKED without the turn, and in the "
               "drain if it is concurrent";
    }
    if (t->waits_for_ids && t->state != TXN_DISCARDING &&
        (t->state != TXN_BLOCKED || t->kind != TXN_CONCURRENT)) {
        return "transactions: a transaction that waits for lower ids is BLOCKED and concurrent";
    }
    return NULL;
}

/* For a transaction that began as deferred, and is open. */
static const char *check_deferred(const struct txn *t)
{
    bool has_lock = txn_has_had_lock(t);

    if (t->kind == TXN_EXCLUSIVE ? has_lock == (t->is_aborted || t->has_released_lock)
                                 : has_lock && (t->is_aborted || t->early->skips_locks)) {
        return "transactions: a deferred transaction that writes has the turn, and one that reads on has not";
    }
    if (t->kind == TXN_EXCLUSIVE) {
        return t->delays_checkpoints ? "transactions: the first write leaves the drain" : NULL;
    }
    return t->state == TXN_COMMITTING || (t->is_on_thread && !t->delays_checkpoints)
               ? "transactions: a deferred transaction reads only in the drain, and has nothing to commit"
               : NULL;
}

static const char *check_resources(const struct txn *t)
{
    bool is_concurrent = t->kind == TXN_CONCURRENT && txn_is_open(t);
    bool may_lock = is_concurrent && !write_lock_is_queued(&t->ticket);

    if (txn_has_had_lock(t) !=
        (t->kind == TXN_EXCLUSIVE && txn_is_open(t) && !t->is_aborted && !t->has_released_lock)) {
        return "transactions: a transaction has the turn exactly while it is exclusive, open and not stopped";
    }
    if (t->kind != t->began_as &&
        (t->kind != TXN_EXCLUSIVE || t->began_as == TXN_READ_ONLY || t->state == TXN_WAITING)) {
        return "transactions: only an open transaction that may write changes its kind, and becomes "
               "exclusive";
    }
    if (read_locks_has_taken(&t->locks) && !may_lock) {
        return "transactions: only a concurrent transaction has locks, until it asks for the turn";
    }
    if (t->delays_checkpoints && (!may_lock || t->state == TXN_COMMITTING || t->waits_for_ids)) {
        return "transactions: only a concurrent transaction is in the drain, until it waits for others or "
               "commits";
    }
    if ((t->validation.state != COMMIT_OUT) !=
        (is_concurrent && t->state == TXN_COMMITTING && !t->has_released_lock)) {
        return "transactions: commits has the COMMIT of a concurrent transaction exactly while that is "
               "COMMITTING";
    }
    return NULL;
}

/* Reads OPEN and END only while no thread uses them. */
static const char *check_statements(const struct txn *t)
{
    if (t->state == TXN_RUNNING) {
        return t->kind == TXN_CONCURRENT && !t->delays_checkpoints
                   ? "transactions: a concurrent transaction runs only in the drain"
                   : NULL;
    }
    if (t->state == TXN_DISCARDING || t->validation.state == COMMIT_VALIDATING || t->end == OPEN_ENDED) {
        return NULL;
    }
    bool has_run = open_transaction_work(t->open).has_run;
    if (t->state == TXN_IDLE && has_run && t->kind == TXN_CONCURRENT && !t->delays_checkpoints) {
        return "transactions: a concurrent transaction stays in the drain between its requests";
    }
    if ((t->state == TXN_IDLE || t->state == TXN_COMMITTING) && has_run && t->began_as != TXN_CONCURRENT &&
        !t->is_confirmed) {
        return "transactions: a majority confirms the leader before an exclusive or reading transaction "
               "answers";
    }
    if (t->state == TXN_COMMITTING && (t->end != OPEN_COMMITS || t->kind == TXN_READ_ONLY)) {
        return "transactions: only a transaction that writes, and whose next step is its COMMIT, is "
               "COMMITTING";
    }
    return open_transaction_check_state(t->open, t->kind == TXN_CONCURRENT);
}

static const char *check_transaction(const struct txn *t)
{
    bool has_request = t->state != TXN_IDLE && t->state != TXN_DISCARDING;

    if ((t->part != NULL) != has_request || (has_request && t->part->transaction != t)) {
        return "transactions: a transaction and its request know each other; IDLE and DISCARDING have none";
    }
    if (t->is_aborted && t->state != TXN_RUNNING && t->state != TXN_CONFIRMING &&
        t->state != TXN_DISCARDING) {
        return "transactions: a stopped transaction ends with its request";
    }
    if ((t->has_released_lock || t->is_cancelled) && t->state != TXN_COMMITTING &&
        t->state != TXN_DISCARDING) {
        return "transactions: only a COMMIT releases the turn, or is cancelled";
    }
    if (write_lock_is_passed_on(&t->ticket) ? t->state != TXN_COMMITTING : t->chain.successor != NULL) {
        return "transactions: only a pending COMMIT has passed the turn on, and has a successor";
    }
    const char *broken = check_waits(t);
    if (broken == NULL) {
        broken = t->began_as == TXN_DEFERRED && txn_is_open(t) ? check_deferred(t) : check_resources(t);
    }
    return broken != NULL ? broken : check_statements(t);
}

static void add_ticket(struct totals *totals, const struct write_lock_ticket *ticket)
{
    totals->queued += write_lock_is_queued(ticket);
    totals->passed += write_lock_is_passed_on(ticket);
    if (write_lock_is_granted(ticket)) {
        totals->holders++;
        totals->holder = ticket;
    }
}

static void add_transaction(struct totals *totals, const struct txn *t)
{
    totals->open += txn_is_open(t);
    totals->of_kind[t->began_as] += txn_is_open(t);
    totals->delay_checkpoints += t->delays_checkpoints;
    totals->blocked += !list_empty(&t->blocked);
    totals->commits[t->validation.state]++;
    add_ticket(totals, &t->ticket);
}

static const char *check_totals(const struct transactions *ts, const struct totals *totals)
{
    unsigned blocked = 0;

    LIST_EACH (&ts->blocked, link) {
        blocked++;
    }
    if (blocked != totals->blocked || ts->is_waking) {
        return "transactions: blocked transactions leave their list only inside a call";
    }
    if (memcmp(totals->of_kind, ts->open, sizeof ts->open) != 0) {
        return "transactions: the counts are those of the open transactions of each kind";
    }
    if (ts->open[TXN_READ_ONLY] > TRANSACTIONS_READ_ONLY_MAX ||
        ts->open[TXN_CONCURRENT] + ts->open[TXN_DEFERRED] > TRANSACTIONS_CONCURRENT_MAX) {
        return "transactions: no more transactions are open than the limits allow";
    }
    if (totals->open != ts->context->handover->open || totals->open != metric_get(&ts->counters[G_OPEN])) {
        return "transactions: the handover and the gauge count the open transactions";
    }
    return totals->holders > 1 ? "transactions: one exclusive transaction has the turn, or the COMMITs"
                               : NULL;
}

const char *transactions_check_state(const struct transactions *ts)
{
    struct totals totals = {.holder = NULL};
    const char *broken = ts->broken;

    for (struct list *link = ts->all.next; broken == NULL && link != &ts->all; link = link->next) {
        const struct txn *t = CONTAINER_OF(link, struct txn, link);

        broken = check_transaction(t);
        add_transaction(&totals, t);
    }
    add_ticket(&totals, validation_queue_ticket(&ts->validation_queue));
    if (broken == NULL) {
        broken = check_totals(ts, &totals);
    }
    if (broken == NULL) {
        broken =
            write_lock_check_exclusive(ts->context->write_lock, totals.holder, totals.queued, totals.passed);
    }
    if (broken == NULL) {
        broken = validation_queue_check_state(&ts->validation_queue, totals.commits);
    }
    if (broken == NULL) {
        broken = drain_check_state(ts->context->drain, totals.delay_checkpoints);
    }
    return broken != NULL ? broken : leader_check_check_state(&ts->leader_check);
}
