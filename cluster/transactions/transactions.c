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
    TRIALS_MAX = 3, /* after this many trials, a COMMIT that others overtake again has a conflict */
    ACTIVE_MS = 10, /* this long after its last request, a transaction is expected to commit soon */
    KEPT_ANSWER_MAX = IDEMPOTENCY_ANSWER_MAX - 256, /* leaves room for the rest of the result */
    /* The bytes of an entry besides the statements: headers, the answer, rights and sender. */
    ENTRY_EXTRA = BATCH_HEADER_MAX + IDEMPOTENCY_ANSWER_MAX + RIGHTS_CALLS_MAX + COMMAND_SENDER_MAX + 256,
};

enum counter {
    C_COMMITTED,
    C_ROLLED_BACK,
    C_FAILED,
    C_CONFLICT,
    G_OPEN,
    C_CHECKED_AGAIN,
    C_MADE_EXCLUSIVE,
    C_EARLY_TURNS
};

static const struct metric counter_table[TRANSACTIONS_COUNTERS] = {
    [C_COMMITTED] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"committed\"",
                     "Open transactions that this node had as the leader, by their end: `failed` if the "
                     "server ended them, `conflict` if another one had changed what they had read."},
    [C_ROLLED_BACK] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"rolled_back\"", ""},
    [C_FAILED] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"failed\"", ""},
    [C_CONFLICT] = {METRIC_COUNTER, "quorate_transactions_total", "end=\"conflict\"", ""},
    [G_OPEN] = {METRIC_GAUGE, "quorate_transactions_open", NULL, "Transactions that are open on this node."},
    [C_CHECKED_AGAIN] = {METRIC_COUNTER, "quorate_commits_checked_again_total", NULL,
                         "COMMITs of concurrent transactions that were checked again, because the one before "
                         "them was not done."},
    [C_MADE_EXCLUSIVE] =
        {METRIC_COUNTER, "quorate_transactions_made_exclusive_total", NULL,
         "Concurrent transactions that took the turn, because they were large or changed the schema."},
    [C_EARLY_TURNS] = {METRIC_COUNTER, "quorate_transactions_early_turns_total", NULL,
                       "Times that a deferred transaction asked for the turn before a read, because the "
                       "leader did not know that it only reads."},
};

/* The states, with what holds in each between two events (transactions_check_state()). In all but the first
 * and the last, the transaction is open: it counts in the totals, and has the turn if it is exclusive and not
 * stopped. */
enum state {
    /* It has not begun, and has nothing. It is in the list of blocked transactions or, if it is exclusive, in
     * the queue of the turn. */
    WAITING,
    /* It has no request. If it has run a statement, it is in the drain if it is concurrent, and the leader is
     * confirmed if it did not begin as concurrent. */
    IDLE,
    /* It is in the list of blocked transactions: it waits for entries to be applied, the drain, a lock or
     * lower ids. Or it is in the queue of the turn: a concurrent one without locks and outside of the drain,
     * or a deferred one. */
    BLOCKED,
    /* A thread uses OPEN, END and the steps. A concurrent transaction is in the drain. It may be stopped. */
    RUNNING,
    /* It is in the list of blocked transactions until a majority confirms the leader, or until its
       predecessors (chain.h) have ended. It may be stopped. */
    CONFIRMING,
    /* It has left the drain. If it is concurrent, validation_queue.h has its COMMIT. The leader is confirmed
     * as in IDLE. If it is exclusive, a thread may read OPEN to encode the COMMIT, and it may have passed the
     * turn on afterwards. If it has released the turn, it has neither the turn nor a place in
     * validation_queue.h. */
    COMMITTING,
    /* It has ended, and has no request, turn, lock or place. A thread uses OPEN. */
    DISCARDING,
    STATES
};

/* A request that needs a thread passes through RUNNING and BLOCKED in one event. COMMITTING is followed by
 * BLOCKED if the check of the COMMIT needs the turn. */
static const struct transitions transitions[STATES] = {
    TRANSITIONS_FROM("transactions", WAITING, RUNNING),
    TRANSITIONS_FROM("transactions", IDLE, RUNNING, DISCARDING),
    TRANSITIONS_FROM("transactions", BLOCKED, BLOCKED, RUNNING, COMMITTING, DISCARDING),
    TRANSITIONS_FROM("transactions", RUNNING, IDLE, BLOCKED, CONFIRMING, COMMITTING, DISCARDING),
    TRANSITIONS_FROM("transactions", CONFIRMING, IDLE, BLOCKED, CONFIRMING, COMMITTING, DISCARDING),
    TRANSITIONS_FROM("transactions", COMMITTING, BLOCKED, DISCARDING),
    TRANSITIONS_LAST("transactions", DISCARDING),
};

enum kind { READING, EXCLUSIVE, CONCURRENT, DEFERRED, KINDS };
static_assert((int)KINDS == TRANSACTIONS_KINDS, "struct transactions counts each kind");

/* The leader's state of one transaction. */
struct led_transaction {
    struct list link, same_id, blocked;
    struct transactions *owner;
    enum state state;              /* only set_state() changes it */
    struct transaction_part *part; /* the current request; NULL while IDLE or DISCARDING */

    uint8_t id[STREAM_ID_BYTES];
    uint64_t account, request; /* of its stream; REQUEST is the number of the current or the next request */
    uint64_t term, number;
    uint64_t since_ms;                 /* when it began to wait, then when it began */
    uint64_t renewed_ms, renewed_rows; /* when its time limit began, and the rows that it had changed then */
    uint64_t asked_ms;        /* when its request began to wait for the turn, a check or a majority */
    uint64_t active_ms;       /* when its last request arrived */
    enum kind kind, began_as; /* they differ if it has become exclusive */
    bool is_in_drain;         /* true between drain_enter() and drain_leave() */
    bool is_confirmed, stopped;
    bool is_sent;                /* true if its COMMIT is on its way into the log, as one command */
    bool only_calls;             /* true if the account of its last request may not write tables */
    bool has_released_lock;      /* COMMITTING: for the trial of its COMMIT, or because it is cancelled */
    bool is_cancelled;           /* COMMITTING: an operator has ended it before trials.h had its COMMIT */
    bool is_on_thread;           /* RUNNING: true unless the request needs no thread */
    bool waits_for_ids;          /* true if it is BLOCKED by lower ids */
    enum stream_failure failure; /* valid if STOPPED or IS_CANCELLED */
    struct leader_moment began;
    uint64_t needs;              /* the commit index at BEGAN */
    uint64_t entry;              /* the log index of its COMMIT, once that is done */
    uint64_t run_ms;             /* when its last run on a thread began */
    uint64_t excused_ms;         /* of the runs that have ended: see excused_ms() */
    uint64_t renewed_excused_ms; /* excused_ms() at RENEWED_MS */
    uint64_t tried_ns;           /* the time of the trial of its COMMIT, if that was refused afterwards */
    unsigned trials;             /* the number of such trials */
    uint64_t abandoned_ms;       /* when the client of its request left; 0 if it waits */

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
    struct queued_commit check;
    uint8_t commit_version; /* the input of encode_commit(); DECODED is its output */
    struct command decoded;
    struct trials_command commit;
};

static const struct error not_leader = {.code = Q_NOT_LEADER, .text = "this node does not lead any more"};

uint64_t transactions_timeout_ms(const struct context *c)
{
    return c->config->transaction_timeout_ms > 0 ? c->config->transaction_timeout_ms : TIMEOUT_MS;
}

static bool leads(const struct context *c)
{
    return consensus_leads(c->consensus) && !context_is_stopping(c);
}

static bool is_in_its_term(const struct led_transaction *t)
{
    return leads(t->owner->context) && consensus_term(t->owner->context->consensus) == t->term;
}

static uint64_t now_ms(const struct led_transaction *t)
{
    return env_now_ms(t->owner->context->env);
}

static uint64_t applied_index(const struct transactions *ts)
{
    return applier_position(ts->context->applier)->index;
}

static void set_state(struct led_transaction *t, enum state state)
{
    transitions_check(&transitions[t->state], state, &t->owner->broken);
    t->state = state;
}

static bool is_queued(const struct write_lock_ticket *ticket)
{
    return write_lock_is_requested(ticket) && !write_lock_is_granted(ticket);
}

static bool is_open(const struct led_transaction *t)
{
    return t->state != WAITING && t->state != DISCARDING;
}

/* Puts T into the list of blocked transactions, unless it is there. */
static void block(struct led_transaction *t)
{
    if (list_empty(&t->blocked)) {
        list_push(&t->owner->blocked, &t->blocked);
    }
}

static void run_blocked(struct led_transaction *t);

/* The time for which the statements of a migration have run. It counts neither for the turn nor for the
 * timeout of the transaction. A request has at most its own timeout, unless its client is patient. */
static uint64_t excused_ms(const struct led_transaction *t)
{
    uint64_t running = 0, most = long_writes_patience_ms(t->owner->context);

    if (t->is_on_thread && open_transaction_migrates(t->open)) {
        /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): only a request runs on a thread */
        const struct stream_request_body *body = t->part->attempt.body;

        running = now_ms(t) - t->run_ms;
        running = body->requester.is_patient || running < body->timeout_ms ? running : body->timeout_ms;
    }
    most = most > t->excused_ms ? most : t->excused_ms; /* a vacuum may have made the database smaller */
    return t->excused_ms + running < most ? t->excused_ms + running : most;
}

/* ---- ending ---- */

static void transactions_forget(struct led_transaction *t)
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

static bool enter_drain(struct led_transaction *t)
{
    t->is_in_drain =
        t->is_in_drain || drain_enter(t->owner->context->drain, write_lock_is_granted(&t->ticket));
    return t->is_in_drain;
}

static void leave_drain(struct led_transaction *t)
{
    if (t->is_in_drain) {
        t->is_in_drain = false;
        drain_leave(t->owner->context->drain);
    }
}

static void discard_on_thread(struct env_work *work)
{
    struct led_transaction *t = CONTAINER_OF(work, struct led_transaction, work);

    open_transaction_free(t->open);
    t->open = NULL;
}

static void on_discarded(struct env_work *work)
{
    transactions_forget(CONTAINER_OF(work, struct led_transaction, work));
}

/* A snapshot has four descriptors, so the snapshots of readers must not pile up behind a long statement. */
static void discard(struct led_transaction *t)
{
    bool on_reader = t->kind != EXCLUSIVE && t->owner->exclusive_runs > 0;

    set_state(t, DISCARDING);
    t->work = (struct env_work){.run = discard_on_thread,
                                .done = on_discarded,
                                .thread = on_reader ? ENV_READER : ENV_TRANSACTION,
                                .is_urgent = !on_reader};
    env_run(t->owner->context->env, &t->work);
}

static void learn_from_end(const struct led_transaction *t, enum counter how)
{
    if (t->began_as == DEFERRED && how == C_CONFLICT) {
        predictor_learn_conflict(&t->owner->predictor, &t->early->trace,
                                 open_transaction_work(t->open).conflict);
    } else if (t->kind == DEFERRED && how != C_FAILED) {
        predictor_learn_reader(&t->owner->predictor, &t->early->trace,
                               t->early->is_report ? PREDICTOR_READERS : 1);
    }
}

/* Ends T, which has begun. The caller must not use T afterwards. Releasing its snapshot takes a while, so
 * that runs on a thread. finish_part() resumes the transactions that waited for T. */
static void transactions_end(struct led_transaction *t, enum counter how)
{
    struct transactions *ts = t->owner;

    assert(is_open(t));
    assert(ts->open[t->began_as] > 0);
    metric_add(&ts->counters[how], 1);
    metric_add(&ts->counters[G_OPEN], -1);
    ts->context->handover->open--;
    ts->open[t->began_as]--;
    learn_from_end(t, how);
    t->locks.needs_order = t->began_as == CONCURRENT && open_transaction_needs_order(t->open);
    ts->wakes_again = read_locks_release(&ts->locks, &t->locks, how == C_COMMITTED, t->entry) ||
                      t->began_as == CONCURRENT || t->began_as == DEFERRED || ts->wakes_again;
    ts->wakes_again = chain_leave(&t->chain, how == C_COMMITTED) || ts->wakes_again;
    open_transaction_release_ids(t->open);
    write_lock_release(ts->context->write_lock, &t->ticket);
    list_remove(&t->blocked);
    long_writes_remove(&t->listing.write);
    leave_drain(t);
    if (t->part != NULL) {
        t->part->transaction = NULL;
        t->part = NULL;
    }
    if (open_transaction_work(t->open).may_hold) {
        discard(t);
    } else {
        transactions_forget(t);
    }
}

/* Resumes the blocked transactions if something was released for which they may wait. */
static void wake_if_released(struct transactions *ts)
{
    if (ts->wakes_again) {
        transactions_wake(ts->context);
    }
}

/* Answers a request whose transaction has ended. */
static void finish_part(struct transaction_part *part, const struct error *failed)
{
    assert(part != NULL);
    struct transactions *ts = part->owner;

    part->done(part, failed);
    wake_if_released(ts);
}

/* Returns the text of the statement, like conflict_stats_add(). */
static const char *note_conflict(const struct led_transaction *t)
{
    return conflict_stats_add(&t->owner->conflicts, open_transaction_work(t->open).conflict,
                              env_wall_ms(t->owner->context->env));
}

/* Ends T, and remembers the failure for its client's next request. */
static void end_failed(struct led_transaction *t, enum stream_failure failure)
{
    struct transactions *ts = t->owner;

    ts->failed[t->number % TRANSACTIONS_FAILURES_KEPT].number = t->number;
    ts->failed[t->number % TRANSACTIONS_FAILURES_KEPT].failure = failure;
    if (failure == STREAM_CONFLICT) {
        note_conflict(t);
    } else {
        context_log(ts->context, "transaction_failed ms=%" PRIu64 " error=\"%s\"", now_ms(t) - t->since_ms,
                    stream_failure_text(failure));
    }
    transactions_end(t, failure == STREAM_CONFLICT ? C_CONFLICT : C_FAILED);
}

/* Fails T and its current request. If T's term is over, the request is sent to the next leader. */
static void fail_request(struct led_transaction *t, enum stream_failure failure)
{
    struct transaction_part *part = t->part;
    bool is_deposed = !is_in_its_term(t);

    assert(t->state == BLOCKED || t->state == COMMITTING);
    stream_fail(&part->attempt.run.stream, failure);
    end_failed(t, is_deposed ? STREAM_OTHER_LEADER : failure);
    finish_part(part, is_deposed ? &not_leader : NULL);
}

/* Frees T, which has not begun, and returns its request. */
static struct transaction_part *stop_waiting(struct led_transaction *t)
{
    struct transaction_part *part = t->part;

    assert(t->state == WAITING && part != NULL);
    write_lock_release(t->owner->context->write_lock, &t->ticket);
    part->transaction = NULL;
    transactions_forget(t);
    return part;
}

/* A running transaction releases the turn at once, before its statement has stopped: it can no longer
 * commit. */
static void stop_transaction(struct led_transaction *t, enum stream_failure failure)
{
    if (t->state == IDLE) {
        end_failed(t, failure);
    } else if (t->state == BLOCKED) {
        fail_request(t, failure);
    } else if ((t->state == RUNNING || t->state == CONFIRMING) && !t->stopped) {
        t->stopped = true;
        t->failure = failure;
        open_transaction_stop(t->open, failure);
        long_writes_remove(&t->listing.write);
        write_lock_release(t->owner->context->write_lock, &t->ticket);
    } else if (t->state == WAITING) {
        struct transaction_part *part = stop_waiting(t);
        part->done(part, &not_leader);
    }
}

/* ---- making a transaction exclusive ---- */

static void make_exclusive(struct led_transaction *t)
{
    assert(t->state == BLOCKED);
    metric_add(&t->owner->counters[C_MADE_EXCLUSIVE], t->kind == CONCURRENT);
    t->kind = EXCLUSIVE;
    open_transaction_make_exclusive(t->open);
    run_blocked(t);
}

/* Returns true if T, which is deferred, has the turn now. Otherwise on_lock() continues. */
static bool take_lock(struct led_transaction *t)
{
    if (write_lock_is_granted(&t->ticket)) {
        return true;
    }
    t->asked_ms = now_ms(t);
    if (!write_lock_take(t->owner->context->write_lock, &t->ticket)) {
        return false;
    }
    open_transaction_need_newest(t->open);
    return true;
}

/* T keeps its locks: otherwise the next transaction would read the row that T is about to change. */
static void begin_to_write(struct led_transaction *t)
{
    set_state(t, BLOCKED);
    t->ticket.is_low_priority = false;
    predictor_learn_write(&t->owner->predictor, &t->early->trace);
    leave_drain(t);
    if (take_lock(t)) {
        make_exclusive(t);
    }
}

static void ask_for_turn(struct led_transaction *t)
{
    struct transactions *ts = t->owner;

    set_state(t, BLOCKED);
    t->asked_ms = now_ms(t);
    ts->wakes_again = read_locks_release(&ts->locks, &t->locks, false, 0) || ts->wakes_again;
    leave_drain(t);
    if (write_lock_take(ts->context->write_lock, &t->ticket)) {
        make_exclusive(t);
    }
    wake_if_released(ts);
}

/* ---- COMMIT ---- */

/* Encodes what a repeat needs: the stream's settings, and the outcomes before the COMMIT. Encodes nothing if
 * that is too long. */
static void put_answer(const struct transaction_part *part, struct buf *answer)
{
    const struct stream_run *run = &part->attempt.run;
    size_t n = run->outcomes.len - part->start.bytes;

    if (COMMAND_STREAM_BYTES + n <= KEPT_ANSWER_MAX) {
        command_put_stream(answer, &run->stream.settings);
        buf_put_bytes(answer, n > 0 ? run->outcomes.data + part->start.bytes : NULL, n);
    }
}

int transactions_take_response(struct transaction_part *part, struct cursor result, struct error *e)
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
static bool end_commit(struct led_transaction *t, const struct batcher_answer *answer, struct error *why)
{
    struct stream_run *run = &t->part->attempt.run;
    struct stream_result result;
    struct cursor body;

    stream_run_end_transaction(run);
    if (why->code != Q_OK || result_open(answer->result, answer->len, RESULT_SQL, &body, why) != 0 ||
        !stream_result_next(&body, &result)) {
        if (why->code == Q_CONFLICT && t->chain.is_orphan) {
            error_set(why, Q_CONFLICT, "%s", stream_failure_text(STREAM_ORPHANED));
        }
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
    if (result.status.rows_affected != open_transaction_work(t->open).rows_affected) {
        context_log(t->owner->context,
                    "transaction_differs index=%" PRIu64 " rows=%" PRIu64 " client_saw=%" PRIu64,
                    answer->index, result.status.rows_affected, open_transaction_work(t->open).rows_affected);
    }
    stream_run_succeed(run);
    return true;
}

/* Ends T if an earlier attempt had taken the COMMIT's key. Returns false if this COMMIT was the first. */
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
                            : transactions_take_response(part, result, &e);
    transactions_end(t, C_ROLLED_BACK);
    finish_part(part, rv != 0 ? &e : NULL);
    return true;
}

/* Reports the end of a concurrent COMMIT to validation_queue.h. Returns true if the COMMIT will be checked
 * again, because its predecessor was not done. */
static bool complete_check(struct led_transaction *t, const struct batcher_answer *answer)
{
    struct stream_result result;
    struct cursor body;
    struct error why;
    int rv = answer->error.code != Q_OK ? Q_UNKNOWN
                                        : result_open(answer->result, answer->len, RESULT_SQL, &body, &why);
    bool done = rv == 0 && stream_result_next(&body, &result) && result.outcome.end == OUTCOME_DONE;
    bool again =
        rv == Q_CONFLICT && is_in_its_term(t) && now_ms(t) - t->asked_ms < t->part->attempt.body->timeout_ms;

    metric_add(&t->owner->counters[C_CHECKED_AGAIN], again);
    validation_queue_ended(&t->owner->commits, &t->check, done, again);
    return again;
}

/* Lets other writes continue, although the COMMIT of T has not ended. */
static void release_lock(struct led_transaction *t)
{
    t->has_released_lock = true;
    t->is_sent = false;
    if (t->kind == CONCURRENT) {
        validation_queue_ended(&t->owner->commits, &t->check, false, false);
    } else {
        write_lock_release(t->owner->context->write_lock, &t->ticket);
    }
}

static void release_turn_for_trial(struct trials_command *command)
{
    release_lock(CONTAINER_OF(command, struct led_transaction, commit));
}

static void refuse_commit(struct led_transaction *t, enum stream_failure failure);

/* Returns false unless the COMMIT of T was refused because others have written during its trial. It is then
 * validated again, with the time that it needs. */
static bool retry_after_trial(struct led_transaction *t, const struct batcher_answer *answer)
{
    struct cursor body;
    struct error why;

    if (!t->has_released_lock || answer->error.code != Q_OK ||
        result_open(answer->result, answer->len, RESULT_SQL, &body, &why) != Q_CONFLICT) {
        return false;
    }
    if (t->trials++ == TRIALS_MAX || t->listing.large != NULL || !is_in_its_term(t) ||
        (t->kind != CONCURRENT && !open_transaction_make_concurrent(t->open))) {
        refuse_commit(t, STREAM_CONFLICT);
        return true;
    }
    t->tried_ns = t->commit.tried_ns;
    t->has_released_lock = false;
    t->asked_ms = now_ms(t);
    if (t->kind == CONCURRENT) {
        validation_queue_add(&t->owner->commits, &t->check);
    } else {
        t->kind = CONCURRENT;
        ask_for_turn(t);
    }
    return true;
}

static void on_committed(struct trials_command *command, const struct batcher_answer *answer)
{
    struct led_transaction *t = CONTAINER_OF(command, struct led_transaction, commit);
    struct transaction_part *part = t->part;
    struct error why = answer->error;
    bool is_lost = why.code == Q_UNKNOWN || why.code == Q_NOT_LEADER || why.code == Q_CLOSED;

    assert(t->state == COMMITTING);
    t->listing.commit = NULL;
    attempt_note_index(&part->attempt, answer->index);
    if (is_lost) {
        write_lock_wait_for_log(t->owner->context->write_lock);
    }
    if (t->kind == CONCURRENT && !t->has_released_lock && complete_check(t, answer)) {
        return;
    }
    if (is_lost) {
        part->attempt.may_have_written = part->attempt.may_have_written || why.code == Q_UNKNOWN;
        transactions_end(t, C_FAILED);
        finish_part(part, &why);
        return;
    }
    if (end_as_replay(t, answer) || retry_after_trial(t, answer)) {
        return;
    }
    bool done = end_commit(t, answer, &why);
    part->has_key = done;
    part->attempt.may_have_written = part->attempt.may_have_written || done;
    t->entry = done ? answer->index : 0;
    transactions_end(t, done ? C_COMMITTED : C_FAILED);
    write_lock_poll(
        part->attempt.context->write_lock); /* the next transaction runs while this one is answered */
    finish_part(part, NULL);
}

/* Half the number of concurrent transactions with active clients, including T. */
static uint32_t wanted_commands_of(const struct led_transaction *t)
{
    uint64_t now = now_ms(t);
    uint32_t active = 0;

    LIST_EACH (&t->owner->all, link) {
        const struct led_transaction *other = CONTAINER_OF(link, struct led_transaction, link);

        active += other->kind == CONCURRENT && other->state != DISCARDING &&
                  (other->state == COMMITTING || now - other->active_ms < ACTIVE_MS);
    }
    return (active + 1) / 2;
}

/* True if T has the turn, and other clients want it now, or probably will before T ends. */
static bool is_contended(const struct led_transaction *t)
{
    return t->kind == EXCLUSIVE &&
           (write_lock_waiters(t->owner->context->write_lock) > 0 || t->chain.has_inherited);
}

/* The number of COMMITs for which that of T waits, to share their entry. */
static uint32_t company_of(const struct led_transaction *t)
{
    if (t->kind == CONCURRENT) {
        return wanted_commands_of(t);
    }
    return is_contended(t) ? (uint32_t)write_lock_waiters(t->owner->context->write_lock) / 2 + 1 : 0;
}

static int push_commit(struct led_transaction *t, const struct command *decoded, struct error *e)
{
    struct context *c = t->owner->context;

    t->listing.commit = &t->commit;
    if (t->kind == EXCLUSIVE && command_version_has(command_version_next(c), ABILITY_BULK) &&
        requests_need_parts(c->requests, decoded, t->commit.len)) {
        return large_commit_send(c, &t->commit, transactions_timeout_ms(c), &t->listing.large, e);
    }
    return trials_push(c->trials, &t->commit, decoded, e);
}

static struct led_transaction *transaction_of(struct attempt *a)
{
    return CONTAINER_OF(a, struct transaction_part, attempt)->transaction;
}

/* May run on a thread. */
static int encode_commit(struct attempt *a, struct error *e)
{
    struct led_transaction *t = transaction_of(a);
    struct buf answer = {.max = SIZE_MAX};

    put_answer(t->part, &answer);
    open_transaction_put_commit(t->open, t->commit_version,
                                cursor_of(answer.data, answer.failed == Q_OK ? answer.len : 0), &a->command);
    buf_close(&answer);
    TRY(attempt_seal(a, true, t->part->key_step, e));
    return command_decode(a->command.data, a->command.len, &t->decoded, e);
}

static bool is_held(struct led_transaction *t);

/* True if the connection of T has all that was written, but for the COMMITs of its chain. Otherwise:
 * 1. T takes its snapshot. Then a put into a queue is acknowledged, which needs no turn.
 * 2. Another transaction begins, and inherits that snapshot.
 * 3. It misses the message, and what a trigger of that put has written. */
static bool has_all_other_writes(const struct led_transaction *t)
{
    return open_transaction_work(t->open).index >= batcher_unchained_index(t->owner->context->batcher);
}

static bool passes_turn_on(struct write_lock_ticket *ticket, struct write_lock_ticket *next_ticket)
{
    struct led_transaction *t = CONTAINER_OF(ticket, struct led_transaction, ticket);
    struct led_transaction *next = CONTAINER_OF(next_ticket, struct led_transaction, ticket);

    return t->is_sent && is_in_its_term(t) && next->term == t->term && !is_held(next) &&
           has_all_other_writes(t) && chain_pass_on(&t->chain, &next->chain);
}

/* Without a successor, the COMMIT of T would wait in vain for others. */
static void offer_turn(struct led_transaction *t)
{
    struct context *c = t->owner->context;

    write_lock_poll(c->write_lock);
    if (t->commit.wanted_commands > 0 && !write_lock_is_passed_on(&t->ticket)) {
        batcher_hurry(c->batcher);
    }
}

static void on_commit_encoded(struct attempt *a, const struct error *failed)
{
    struct led_transaction *t = transaction_of(a);
    const struct open_transaction_work work = open_transaction_work(t->open);
    struct batcher_answer refused = {.result = NULL};

    if (t->is_cancelled) {
        refuse_commit(t, t->failure);
        return;
    }
    t->commit = (struct trials_command){
        .bytes = a->command.data,
        .len = a->command.len,
        .deadline_ms = env_now_ms(a->context->env) + 2 * transactions_timeout_ms(a->context),
        .requester = a->body->requester,
        .ran = {.elapsed_ns = work.elapsed_ns > t->tried_ns ? work.elapsed_ns : t->tried_ns,
                .disk_bytes = work.disk_bytes,
                .lacks_calls = t->tried_ns == 0 && open_transaction_has_calls(t->open),
                .only_calls = t->only_calls},
        .wanted_commands = company_of(t),
        .is_chained = t->kind == EXCLUSIVE,
        .done = on_committed,
        .release_lock = t->kind == CONCURRENT || t->only_calls ? release_turn_for_trial : NULL,
    };
    bool is_too_late = !is_in_its_term(t); /* the next leader may have told the client of a rollback */
    if (is_too_late) {
        refused.error = not_leader;
    } else if (failed != NULL) {
        refused.error = *failed;
    } else if (push_commit(t, &t->decoded, &refused.error) == 0) {
        t->is_sent = t->kind == EXCLUSIVE && t->listing.large == NULL;
        if (t->is_sent) {
            offer_turn(t);
        }
        return;
    }
    on_committed(&t->commit, &refused);
}

/* No timeout withdraws a COMMIT, so this node knows its outcome for as long as it is the leader. A concurrent
 * one fits into an entry, and is encoded at once: it must reach the log in the order of the checks. */
static void send_commit(struct led_transaction *t)
{
    size_t bytes = t->kind == EXCLUSIVE ? open_transaction_work(t->open).bytes : 0;

    assert(t->state == COMMITTING);
    t->commit_version = command_version_next(t->owner->context);
    attempt_encode(&t->part->attempt, bytes, encode_commit, on_commit_encoded);
}

/* Fails a COMMIT that has stored nothing, which ends the transaction. */
static void refuse_commit(struct led_transaction *t, enum stream_failure failure)
{
    struct transaction_part *part = t->part;
    struct stream_run *run = &part->attempt.run;
    const char *why = stream_failure_text(failure);

    stream_run_end_transaction(run);
    if (failure == STREAM_CONFLICT) {
        stream_run_fail(run, stream_failure_code(failure), "%s (at: %s)", why, note_conflict(t));
        transactions_end(t, C_CONFLICT);
    } else {
        struct error blocked;
        bool is_blocked =
            failure == STREAM_LOCK_TIMEOUT &&
            long_writes_explain_wait(t->owner->context->long_writes, now_ms(t) - t->asked_ms, &blocked);

        stream_run_fail(run, stream_failure_code(failure), "%s", is_blocked ? blocked.text : why);
        end_failed(t, failure);
    }
    finish_part(part, NULL);
}

static void on_checked(struct queued_commit *check, enum validation_result how)
{
    struct led_transaction *t = CONTAINER_OF(check, struct led_transaction, check);

    assert(t->state == COMMITTING);
    if (how == VALIDATION_PASSED && (t->is_cancelled || !is_in_its_term(t))) {
        validation_queue_ended(&t->owner->commits, check, false, false);
    }
    if (how == VALIDATION_LATER || !is_in_its_term(t)) {
        fail_request(t, STREAM_OTHER_LEADER);
    } else if (t->is_cancelled) {
        refuse_commit(t, t->failure);
    } else if (how == VALIDATION_PASSED) {
        send_commit(t);
    } else if (how == VALIDATION_TOO_SLOW) {
        ask_for_turn(t);
    } else {
        refuse_commit(t, how == VALIDATION_CONFLICT ? STREAM_CONFLICT : STREAM_LOST);
    }
}

static void commit(struct led_transaction *t)
{
    set_state(t, COMMITTING);
    t->asked_ms = now_ms(t);
    leave_drain(t);
    if (t->kind == CONCURRENT) {
        t->check = (struct queued_commit){
            .open = t->open, .rights = t->part->attempt.run.rights, .validated = on_checked};
        validation_queue_add(&t->owner->commits, &t->check);
    } else {
        send_commit(t);
    }
}

/* A COMMIT that is being checked, encoded or sent in parts fails when that step has ended. */
static void stop_for_operator(struct listing *listing, enum stream_failure failure)
{
    struct led_transaction *t = CONTAINER_OF(listing, struct led_transaction, listing);

    if (t->state != COMMITTING) {
        stop_transaction(t, failure);
    } else if (validation_queue_withdraw(&t->owner->commits, &t->check)) {
        refuse_commit(t, failure);
    } else {
        t->is_cancelled = true;
        t->failure = failure;
        open_transaction_stop(t->open, failure);
        long_writes_remove(&t->listing.write);
        if (t->kind == EXCLUSIVE) {
            release_lock(t);
        }
    }
}

/* ---- waiting for lower ids ---- */

static bool must_yield(struct led_transaction *t)
{
    uint64_t now = now_ms(t);

    t->order.waited_ms = now - t->asked_ms;
    t->order.timeout_ms = t->part->attempt.body->timeout_ms;
    LIST_EACH (&t->owner->all, link) {
        const struct led_transaction *o = CONTAINER_OF(link, struct led_transaction, link);

        if (o == t || o->kind != CONCURRENT || o->stopped || !is_open(o) || o->state == COMMITTING) {
            continue;
        }
        enum open_transaction_state state = o->waits_for_ids ? OPEN_WAITS_TO_COMMIT : OPEN_IDLE;
        const struct id_order_other other = {.open = o->open,
                                             .locks = &o->locks,
                                             .state = o->state == RUNNING ? OPEN_RUNS : state,
                                             .age_ms = now - o->since_ms,
                                             .idle_ms = now - o->active_ms};
        if (id_order_yields(&t->order, &other)) {
            return true;
        }
    }
    return false;
}

/* The next step of T is its COMMIT, or needs the turn. */
static void go_on_in_order(struct led_transaction *t)
{
    struct transactions *ts = t->owner;
    bool is_concurrent = t->kind == CONCURRENT;

    t->asked_ms = t->waits_for_ids ? t->asked_ms : now_ms(t);
    t->waits_for_ids = is_concurrent && must_yield(t);
    list_remove(&t->blocked);
    if (t->waits_for_ids) {
        set_state(t, BLOCKED);
        leave_drain(t);
        list_push(&ts->blocked, &t->blocked);
    } else if (t->end == OPEN_NEEDS_WRITE_LOCK) {
        ask_for_turn(t);
    } else {
        commit(t);
        ts->wakes_again = ts->wakes_again || (is_concurrent && !list_empty(&ts->blocked));
        wake_if_released(ts);
    }
}

/* ---- the early turn of a deferred transaction ---- */

static bool runs_long(const struct led_transaction *t)
{
    return t->is_on_thread && now_ms(t) - t->run_ms >= LONG_MS;
}

static struct early_lock_holder holder_of_turn(const struct transactions *ts)
{
    const struct write_lock_ticket *ticket = write_lock_holder(ts->context->write_lock);

    if (ticket == NULL || ticket->is_for_validation) {
        return (struct early_lock_holder){.early = NULL};
    }
    const struct led_transaction *t = CONTAINER_OF(ticket, struct led_transaction, ticket);
    return (struct early_lock_holder){.early = t->kind == DEFERRED ? t->early : NULL,
                                      .runs_long = runs_long(t)};
}

/* Returns false if T must wait for a lock or for the turn. */
static bool may_read(struct led_transaction *t)
{
    struct transactions *ts = t->owner;
    enum early_lock_next next = early_lock_before_read(t->early, holder_of_turn(ts), &ts->locks, &t->locks);

    if (next == EARLY_LOCK_ASK) {
        metric_add(&ts->counters[C_EARLY_TURNS], 1);
        return take_lock(t);
    }
    return next == EARLY_LOCK_READ;
}

/* As for an exclusive BEGIN, the wait for the turn does not count for the transaction's timeout. */
static void excuse_wait(struct led_transaction *t)
{
    t->renewed_ms += now_ms(t) - t->asked_ms;
}

static void leave_queue(struct led_transaction *t)
{
    excuse_wait(t);
    write_lock_release(t->owner->context->write_lock, &t->ticket);
    list_push(&t->owner->blocked, &t->blocked);
}

/* Lets the unknown reads in the queue run without the turn, so that a write waits for only one of them. */
static void dismiss_unknown_reads(struct transactions *ts)
{
    LIST_EACH (&ts->all, link) {
        struct led_transaction *t = CONTAINER_OF(link, struct led_transaction, link);

        if (is_queued(&t->ticket) && t->ticket.is_low_priority) {
            t->early->skips_locks = true;
            leave_queue(t);
        }
    }
}

/* Ends the early turn of T if it is over, or has come too late. */
static void review_early_turn(struct led_transaction *t)
{
    bool is_over = early_lock_is_overdue(t->early);

    if (is_over) {
        dismiss_unknown_reads(t->owner);
    }
    if (is_over || (t->state == IDLE && open_transaction_work(t->open).is_behind)) {
        t->early->skips_locks = true;
        write_lock_release(t->owner->context->write_lock, &t->ticket);
    }
}

/* Ends a wait of T's read that no longer makes sense. A read does not fail for want of the turn or a lock: it
 * runs shortly before its timeout. */
static void review_wait(struct led_transaction *t)
{
    uint64_t timeout_ms = t->part->attempt.body->timeout_ms;

    t->early->skips_locks =
        t->early->skips_locks || now_ms(t) - t->active_ms + timeout_ms / 10 + READ_MARGIN_MS >= timeout_ms;
    if (is_queued(&t->ticket) && !early_lock_is_wanted(t->early, holder_of_turn(t->owner))) {
        leave_queue(t);
    }
}

/* Tells read_locks.h whether it makes sense to wait for T. */
static void review_locks(struct led_transaction *t, bool is_turn_delayed)
{
    bool needs_write_lock = write_lock_is_requested(&t->ticket) || t->state == COMMITTING;

    t->locks.is_delayed = runs_long(t) || (needs_write_lock && is_turn_delayed);
    if (t->began_as == DEFERRED) {
        read_locks_keep(&t->locks, t->state != IDLE ? now_ms(t) : t->run_ms);
    }
}

/* ---- statements ---- */

static bool is_confirmed(struct led_transaction *t)
{
    t->is_confirmed = t->is_confirmed || leader_check_confirms(&t->owner->leader_check, &t->began);
    return t->is_confirmed;
}

/* True if a majority must confirm the leader before the client is answered. Otherwise:
 * 1. This node is deposed without noticing, and the new leader acknowledges a write.
 * 2. A transaction begins here, reads the old rows, and ends without a log entry.
 * 3. Its client acts on rows that lack an acknowledged write. */
static bool must_confirm(struct led_transaction *t)
{
    bool ends_without_entry = t->end == OPEN_IS_DONE || t->end == OPEN_ENDED;

    return open_transaction_work(t->open).has_run && (t->began_as != CONCURRENT || ends_without_entry) &&
           !is_confirmed(t);
}

static bool waits_for_predecessor(const struct led_transaction *t)
{
    return t->chain.predecessor != NULL && !t->chain.is_orphan &&
           (t->end == OPEN_NEEDS_PREDECESSOR ||
            chain_withholds(&t->chain, &t->part->attempt.run, &t->first_step));
}

static void begin_confirming(struct led_transaction *t)
{
    set_state(t, CONFIRMING);
    t->asked_ms = now_ms(t);
    list_push(&t->owner->blocked, &t->blocked);
}

/* The steps of T's request have ended, or the next one is its COMMIT. */
static void finish_run(struct led_transaction *t)
{
    struct transaction_part *part = t->part;
    struct error e = not_leader;

    assert((t->state == RUNNING || t->state == CONFIRMING) && part != NULL);
    struct stream_run *run = &part->attempt.run;
    list_remove(&t->blocked);
    if (!is_in_its_term(t) || stream_run_check(run, &e) != 0) {
        end_failed(t, e.code == Q_NOT_LEADER ? STREAM_OTHER_LEADER : STREAM_LOST);
        finish_part(part, &e);
        return;
    }
    if (waits_for_predecessor(t)) {
        begin_confirming(t);
        batcher_hurry(t->owner->context->batcher);
        return;
    }
    if (t->chain.is_orphan) {
        bool is_known =
            command_version_has(command_version_next(t->owner->context), ABILITY_FAILED_PREDECESSOR);

        stream_run_rewind(run, &t->first_step);
        stream_fail(&run->stream, is_known ? STREAM_ORPHANED : STREAM_CHANGED);
    } else if (t->chain.has_inherited) {
        attempt_note_index(&part->attempt, applied_index(t->owner)); /* it has seen more than its snapshot */
    }
    if (t->stopped && run->stream.phase == STREAM_OPEN) {
        stream_fail(&run->stream, t->failure);
    }
    if (run->stream.phase == STREAM_FAILED) {
        end_failed(t, run->stream.failure);
    } else if (t->end == OPEN_IS_LONG || t->end == OPEN_NEEDS_PREDECESSOR) {
        run_blocked(t);
        return;
    } else if (t->end == OPEN_NEEDS_WRITE_LOCK && t->kind == DEFERRED) {
        begin_to_write(t);
        return;
    } else if (t->end == OPEN_NEEDS_WRITE_LOCK || (t->end == OPEN_COMMITS && !must_confirm(t))) {
        go_on_in_order(t);
        return;
    } else if (must_confirm(t)) {
        begin_confirming(t);
        if (!leader_check_has_entry(&t->owner->leader_check, &t->began)) {
            leader_check_ask(&t->owner->leader_check, &t->began); /* with an entry, the next poll asks */
        }
        return;
    } else if (t->end != OPEN_CONTINUES) {
        transactions_end(t, t->end == OPEN_IS_DONE ? C_COMMITTED : C_ROLLED_BACK);
    } else {
        set_state(t, IDLE);
        t->request++;
        t->part = NULL;
        part->transaction = NULL;
    }
    finish_part(part, NULL);
}

static void run_on_thread(struct env_work *work)
{
    struct led_transaction *t = CONTAINER_OF(work, struct led_transaction, work);

    if (work->brief_ms > 0 && open_transaction_work(t->open).is_long) {
        work->again = true;
        return;
    }
    t->end = open_transaction_run(t->open, &t->part->attempt.run, t->time_ms, t->disk_bytes);
}

static void run_done(struct env_work *work)
{
    struct led_transaction *t = CONTAINER_OF(work, struct led_transaction, work);
    const struct open_transaction_work done = open_transaction_work(t->open);

    assert(t->state == RUNNING);
    attempt_note_index(&t->part->attempt, done.index);
    t->excused_ms = excused_ms(t);
    t->owner->exclusive_runs -= t->is_on_thread && t->kind == EXCLUSIVE;
    if (t->is_on_thread && work->thread == ENV_SIDE_TRIAL) {
        t->owner->uses_side_thread = false;
    }
    t->is_on_thread = false;
    if (t->kind == EXCLUSIVE && done.rows_affected >= t->renewed_rows + OPEN_TRANSACTION_BULK_ROWS) {
        t->renewed_ms = now_ms(t);
        t->renewed_rows = done.rows_affected;
        t->renewed_excused_ms = t->excused_ms;
    }
    finish_run(t);
}

static enum step_kind next_kind(const struct transaction_part *part)
{
    struct cursor left = part->attempt.run.left;
    struct step step = {.kind = STEP_NOTHING};

    steps_next(&left, &step);
    return step.kind;
}

/* Acquires what the next steps of T need. Returns false if T must wait. */
static bool may_run(struct led_transaction *t)
{
    struct transactions *ts = t->owner;
    uint64_t needs = 0;

    if (applied_index(ts) < t->needs) {
        return false;
    }
    if (t->kind == READING || t->kind == EXCLUSIVE || t->end == OPEN_IS_LONG) {
        return true;
    }
    if (t->kind == DEFERRED) {
        return may_read(t) && enter_drain(t);
    }
    bool may = enter_drain(t) &&
               read_locks_take(&ts->locks, &t->locks, t->part->attempt.run.left, now_ms(t), &needs);
    open_transaction_need(t->open, needs);
    return may;
}

/* A concurrent transaction that begins with a read may end without an entry. If it is the only one, no other
 * transaction's entry will confirm the leader for it. */
static bool confirms_early(const struct led_transaction *t)
{
    return t->began_as != CONCURRENT ||
           (next_kind(t->part) == STEP_READ && !open_transaction_work(t->open).has_run &&
            t->owner->open[CONCURRENT] == 1);
}

/* A transaction that may only read must not wait behind a long statement. */
static enum env_thread choose_thread(const struct led_transaction *t)
{
    bool is_long = open_transaction_work(t->open).is_long;

    if (t->kind == EXCLUSIVE || (t->kind == CONCURRENT && !is_long && t->owner->exclusive_runs == 0)) {
        return ENV_TRANSACTION;
    }
    return is_long && write_lock_is_granted(&t->ticket) && !t->owner->uses_side_thread ? ENV_SIDE_TRIAL
                                                                                       : ENV_READER;
}

/* Sends the request of T to a thread, or leaves it blocked. */
static void run_blocked(struct led_transaction *t)
{
    struct context *c = t->owner->context;
    bool full;

    set_state(t, BLOCKED);
    if (!may_run(t)) {
        if (is_queued(&t->ticket)) {
            list_remove(&t->blocked);
        } else {
            block(t);
        }
        return;
    }
    list_remove(&t->blocked);
    if (confirms_early(t) && !is_confirmed(t)) {
        leader_check_ask(&t->owner->leader_check, &t->began);
    }
    if (t->chain.predecessor == NULL) {
        open_transaction_settle(t->open);
    }
    enum env_thread thread = choose_thread(t);
    set_state(t, RUNNING);
    t->owner->exclusive_runs += t->kind == EXCLUSIVE;
    t->owner->uses_side_thread = t->owner->uses_side_thread || thread == ENV_SIDE_TRIAL;
    t->is_on_thread = true;
    t->run_ms = now_ms(t);
    t->time_ms = clocks_time_ms(c->clocks);
    t->disk_bytes = capacity_for_write(c, true, &full);
    t->work = (struct env_work){.run = run_on_thread,
                                .done = run_done,
                                .thread = thread,
                                .is_urgent = thread == ENV_TRANSACTION,
                                .holds_up_others = is_contended(t)};
    env_run(c->env, &t->work);
}

static void run_statements(struct led_transaction *t, struct transaction_part *part)
{
    assert(t->state == IDLE || t->state == WAITING);
    set_state(t, RUNNING);
    t->part = part;
    t->active_ms = now_ms(t);
    t->abandoned_ms = 0;
    t->only_calls = part->attempt.run.rights != NULL && !rights_have(part->attempt.run.rights, RIGHT_EXECUTE);
    t->end = OPEN_CONTINUES;
    t->first_step = stream_run_mark(&part->attempt.run);
    part->transaction = t;
    if (t->began_as == DEFERRED) {
        predictor_add_request(&t->owner->predictor, &t->early->trace, part->attempt.run.left);
    }
    if (open_transaction_run_at_once(t->open, &part->attempt.run, &t->end)) {
        run_done(&t->work);
    } else {
        run_blocked(t);
    }
}

/* ---- BEGIN ---- */

static void transactions_begin(struct led_transaction *t)
{
    struct transactions *ts = t->owner;
    struct stream_run *steps = &t->part->attempt.run;

    assert(t->state == WAITING);
    list_remove(&t->blocked);
    t->since_ms = t->renewed_ms = now_ms(t);
    ts->context->handover->open++;
    ts->open[t->kind]++;
    metric_add(&ts->counters[G_OPEN], 1);
    if (t->kind == CONCURRENT) {
        ts->concurrent_ms = t->since_ms;
        row_ids_watch(store_row_ids(ts->context->store), true);
    } else if (!is_confirmed(t) && (t->kind == READING || write_lock_waiters(ts->context->write_lock) == 0)) {
        /* Otherwise the entry of another transaction will confirm the leader. */
        leader_check_ask(&ts->leader_check, &t->began);
    }
    steps->stream.phase = STREAM_OPEN;
    steps->stream.term = t->term;
    steps->stream.transaction = t->number;
    if (next_kind(t->part) != STEP_SAVEPOINT) {
        stream_run_succeed(steps);
    }
    run_statements(t, t->part);
}

static bool is_held(struct led_transaction *t)
{
    struct transactions *ts = t->owner;

    return handover_blocks_transactions(ts->context) ||
           (t->kind != READING && reruns_hold(&ts->reruns, ts->context, t->id));
}

static bool has_free_place(const struct led_transaction *t)
{
    const struct transactions *ts = t->owner;
    unsigned max = ts->context->config->concurrent_max, taken = ts->open[CONCURRENT] + ts->open[DEFERRED];

    if (t->kind == CONCURRENT || t->kind == DEFERRED) {
        return taken < TRANSACTIONS_CONCURRENT_MAX && (max == 0 || taken < max);
    }
    return t->kind != READING || ts->open[READING] < TRANSACTIONS_READING_MAX;
}

static void try_to_begin(struct led_transaction *t)
{
    assert(t->state == WAITING);
    assert(!write_lock_is_requested(&t->ticket));
    if (is_held(t) || !has_free_place(t)) {
        block(t);
        return;
    }
    list_remove(&t->blocked);
    if (t->kind != EXCLUSIVE || write_lock_take(t->owner->context->write_lock, &t->ticket)) {
        transactions_begin(t);
    }
}

static void on_lock(struct write_lock_ticket *ticket, bool has)
{
    struct led_transaction *t = CONTAINER_OF(ticket, struct led_transaction, ticket);

    if (!has || !is_in_its_term(t)) {
        stop_transaction(t, STREAM_OTHER_LEADER);
        return;
    }
    open_transaction_track_rw_set(t->open); /* others want the turn, too, so it may get a successor */
    if (t->kind == DEFERRED) {
        excuse_wait(t);
        open_transaction_need_newest(t->open);
        (t->end == OPEN_NEEDS_WRITE_LOCK ? make_exclusive : run_blocked)(t);
    } else if (t->state != WAITING) {
        make_exclusive(t);
    } else if (is_held(t)) {
        write_lock_release(t->owner->context->write_lock, ticket);
        try_to_begin(t);
    } else {
        transactions_begin(t);
    }
}

/* Fails the BEGIN. The stream continues without a transaction only if its client is prepared for that. */
static void refuse_begin(struct transaction_part *part, const struct error *why)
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
static enum kind writing_kind(const struct transaction_part *part)
{
    unsigned version = applier_position(part->owner->context->applier)->command_version;
    struct cursor left = part->attempt.run.left;
    struct step step;

    if (!command_version_has(version, ABILITY_CHAIN) || !steps_next(&left, &step)) {
        return EXCLUSIVE;
    }
    enum stream_begins begins = stream_run_begins(&part->attempt.run, &step);
    if (begins == STREAM_BEGINS_CONCURRENT || only_calls(part)) {
        return CONCURRENT;
    }
    return begins == STREAM_BEGINS_DEFERRED && command_version_has(version, ABILITY_DEFERRED) &&
                   !predictor_sees_write(left)
               ? DEFERRED
               : EXCLUSIVE;
}

static int create_transaction(struct transaction_part *part, bool writes, struct error *e)
{
    struct transactions *ts = part->owner;
    struct context *c = ts->context;
    const struct stream_request_body *body = part->attempt.body;
    uint64_t entry = consensus_entry_max(c->consensus), room = entry > ENTRY_EXTRA ? entry - ENTRY_EXTRA : 0;
    uint64_t bytes = c->config->transaction_bytes > 0 ? c->config->transaction_bytes : BYTES_MAX;
    enum kind kind = writes ? writing_kind(part) : READING;
    struct open_transaction_config config = {
        .writes = writes,
        .concurrent = kind == CONCURRENT,
        .deferred = kind == DEFERRED,
        .by_savepoint = next_kind(part) == STEP_SAVEPOINT,
        .command_version = command_version_next(c),
        .bytes_max =
            bytes < room || command_version_has(command_version_next(c), ABILITY_BULK) ? bytes : room,
        .entry_bytes = room,
        .memory_max = write_memory_max(c, true),
    };
    struct led_transaction *t = calloc(1, sizeof *t);
    struct early_lock *early = kind == DEFERRED ? calloc(1, sizeof *early) : NULL;

    env_random(c->env, config.seed, sizeof config.seed);
    if (t == NULL || (kind == DEFERRED && early == NULL) ||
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
    t->early = early;
    if (early != NULL) {
        early->context = c;
        early->predictor = &ts->predictor;
        early->open = t->open;
        early->ticket = &t->ticket;
        early->trace.account = body->account;
    }
    t->began = leader_check_now(&ts->leader_check);
    t->needs = long_entries_read_index(c, consensus_commit(c->consensus));
    list_init(&t->blocked);
    t->chain.open = t->order.open = t->open;
    t->order.locks = &t->locks;
    t->listing.context = c;
    t->listing.stop = stop_for_operator;
    t->ticket = (struct write_lock_ticket){
        .notify = on_lock,
        .passes_on = passes_turn_on,
        .is_exclusive = true,
        .is_low_priority = kind == DEFERRED,
        .client = body->account != 0 ? body->account : XXH3_64bits(t->id, sizeof t->id) | 1};
    list_push(&ts->all, &t->link);
    list_push(&ts->by_id[t->id[0]], &t->same_id);
    part->transaction = t;
    return 0;
}

/* IS_CONFIRMED is true if a majority has confirmed the leader since the request arrived. */
static void open_new(struct transaction_part *part, bool is_confirmed)
{
    struct transactions *ts = part->owner;
    bool writes = next_kind(part) != STEP_BEGIN_READONLY &&
                  (stream_run_may_write(&part->attempt.run) || only_calls(part));
    struct error e;

    if (!writes && ts->open[READING] >= TRANSACTIONS_READING_MAX) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": %d transactions that only read are open, the limit",
                  TRANSACTIONS_READING_MAX);
        refuse_begin(part, &e);
        return;
    }
    if (create_transaction(part, writes, &e)) {
        refuse_begin(part, &e);
        return;
    }
    struct led_transaction *t = part->transaction;
    t->is_confirmed = is_confirmed;
    t->needs = is_confirmed ? 0 : t->needs;
    try_to_begin(t);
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
        part->done(part, transactions_take_response(part, *result, &e) != 0 ? &e : NULL);
    } else if (!leads(a->context) || consensus_term(a->context->consensus) != part->term) {
        part->done(part, &not_leader); /* another leader may have committed it since the read */
    } else if (a->run.stream.phase == STREAM_OPEN) {
        fail_unknown(part);
    } else {
        open_new(part, true);
    }
}

/* The transaction of a stream, or NULL. */
static struct led_transaction *transactions_find(const struct transactions *ts,
                                                 const uint8_t id[STREAM_ID_BYTES], uint64_t account)
{
    LIST_EACH (&ts->by_id[id[0]], link) {
        struct led_transaction *t = CONTAINER_OF(link, struct led_transaction, same_id);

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
    struct led_transaction *t = transactions_find(ts, stream->id, a->body->account);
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
    } else if (t != NULL && (t->state == COMMITTING || (t->waits_for_ids && t->end == OPEN_COMMITS))) {
        error_set(&e, Q_BUSY, "an earlier request of this stream commits its transaction: try again");
        part->done(part, &e);
    } else if (t != NULL && open && t->state == IDLE && t->request == stream->request &&
               t->term == stream->term && t->number == stream->transaction) {
        run_statements(t, part);
    } else {
        if (t != NULL) {
            stop_transaction(t, STREAM_LOST); /* its client has continued without it */
        }
        /* A late attempt at a concurrent transaction that commits nothing blocks no other transaction. */
        bool may_be_late = a->summary.writes_before > a->run.number + 1 &&
                           (open || a->summary.writes_after_end || writing_kind(part) != CONCURRENT);
        /* A COMMIT's key is looked up before its transaction is reported as lost. Otherwise:
         * 1. The old leader commits the transaction, and its answer is lost.
         * 2. The client repeats the COMMIT here, and is told that the transaction was rolled back.
         * 3. The client runs the transaction again, which stores its rows twice. */
        if (a->summary.commits || may_be_late) {
            attempt_recall(a, part->key_step, on_recalled);
        } else if (open) {
            fail_unknown(part);
        } else if (may_begin_unconfirmed(part)) {
            open_new(part, false);
        } else {
            attempt_confirm(a, on_recalled);
        }
    }
}

void transactions_abandon(struct transaction_part *part)
{
    static const struct error left = {.code = Q_TIMEOUT, .text = "nobody waits for this request any more"};
    struct led_transaction *t = part->transaction;

    if (t == NULL) {
        return;
    }
    if (t->state == WAITING) {
        stop_waiting(t);
        part->done(part, &left);
    } else if (t->kind == DEFERRED && t->state == BLOCKED && part->key_step != ATTEMPT_OPEN_BEFORE) {
        transactions_end(t, C_FAILED); /* its BEGIN has no answer yet, so a repeat begins it again */
        finish_part(part, &left);
    } else {
        t->abandoned_ms = now_ms(t);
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
    struct led_transaction *t = transactions_find(ts, body->stream.id, body->account);

    if (t != NULL && t->state != WAITING && t->request <= body->stream.request + 1) {
        stop_transaction(t, STREAM_LOST);
    } else if (t != NULL && t->state == WAITING &&
               t->part->attempt.body->stream.request == body->stream.request) {
        struct transaction_part *part = stop_waiting(t);
        struct error e;

        /* After the error of stop_transaction(), the client's node would send the request again. */
        attempt_conflict(&part->attempt, REPLAY_OTHER, &e);
        part->done(part, &e);
    }
}

/* ---- waking and time limits ---- */

static void wake_one(struct led_transaction *t)
{
    if (t->state == BLOCKED && t->waits_for_ids) {
        go_on_in_order(t);
    } else if (t->state == BLOCKED) {
        run_blocked(t);
    } else if (t->state == CONFIRMING && !waits_for_predecessor(t) && !must_confirm(t)) {
        finish_run(t);
    } else if (t->state == WAITING && is_in_its_term(t)) {
        try_to_begin(t);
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
            wake_one(CONTAINER_OF(link, struct led_transaction, blocked));
        }
    } while (ts->wakes_again);
    ts->is_waking = false;
}

static void on_leader_confirmed(struct leader_check *l)
{
    transactions_wake(l->context);
}

static void explain_no_turn(const struct context *c, uint64_t ms, struct error *ret_why)
{
    if (!long_writes_explain_wait(c->long_writes, ms, ret_why)) {
        error_set(ret_why, Q_BUSY, WRITE_LOCK_BUSY ": other transactions had the turn to write for %.1f s",
                  (double)ms / 1000);
    }
}

static void refuse_waiting(struct led_transaction *t, uint64_t ms)
{
    struct error e;

    if (is_held(t)) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": the leader was changing for %.1f s", (double)ms / 1000);
    } else if (t->kind == CONCURRENT || t->kind == DEFERRED) {
        error_set(&e, Q_BUSY, WRITE_LOCK_BUSY ": %u %s transactions, the limit, were open for %.1f s",
                  t->owner->open[CONCURRENT] + t->owner->open[DEFERRED],
                  t->kind == DEFERRED ? "deferred" : "concurrent", (double)ms / 1000);
    } else {
        explain_no_turn(t->owner->context, ms, &e);
    }
    refuse_begin(stop_waiting(t), &e);
}

/* Returns true if T has ended. */
static bool end_if_unconfirmed(struct led_transaction *t, bool is_late)
{
    static const struct error late = {.code = Q_TIMEOUT,
                                      .text = "no majority has confirmed the leader in time"};
    struct transaction_part *part = t->part;

    if (!is_in_its_term(t)) {
        finish_run(t);
    } else if (is_late) {
        end_failed(t, STREAM_LOST);
        finish_part(part, &late);
    } else {
        leader_check_ask(&t->owner->leader_check, &t->began);
        return false;
    }
    return true;
}

static bool is_timed_out(const struct led_transaction *t)
{
    const struct context *c = t->owner->context;
    uint64_t excused = c->config->transaction_timeout_ms == 0 ? excused_ms(t) - t->renewed_excused_ms : 0;

    return now_ms(t) - t->renewed_ms >= transactions_timeout_ms(c) + excused;
}

/* Fails the first write of T. As in SQLite, the client may repeat it. But if further steps follow, T fails:
 * they would run without that write. */
static void refuse_write(struct led_transaction *t, uint64_t ms)
{
    struct stream_run *run = &t->part->attempt.run;
    struct error why;

    explain_no_turn(t->owner->context, ms, &why);
    stream_run_refuse(run, &why);
    if (cursor_left(&run->left) > 0) {
        fail_request(t, STREAM_LOCK_TIMEOUT);
        return;
    }
    leave_queue(t);
    set_state(t, RUNNING);
    t->end = OPEN_CONTINUES;
    finish_run(t);
}

/* True if the client of T's request has left, and has not repeated it in time. */
static bool is_abandoned(const struct led_transaction *t)
{
    return t->abandoned_ms != 0 && now_ms(t) - t->abandoned_ms >= ABANDONED_MS;
}

/* For a deferred transaction in the queue of the turn. Returns true if it has left it. One whose client has
 * left would take the turn, and leave it unused for seconds. */
static bool end_if_not_served(struct led_transaction *t)
{
    uint64_t ms = now_ms(t) - t->active_ms;

    if (is_abandoned(t)) {
        fail_request(t, STREAM_LOST);
        return true;
    }
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): only a request can need the turn */
    if (t->end != OPEN_NEEDS_WRITE_LOCK || ms < t->part->attempt.body->timeout_ms) {
        return false;
    }
    refuse_write(t, ms);
    return true;
}

/* Like a single write, a COMMIT that has released the turn is tried only while its client waits. Returns true
 * if T has ended. */
static bool end_abandoned_trial(struct led_transaction *t)
{
    struct error ignored;

    if (!t->has_released_lock || t->listing.commit == NULL || t->listing.large != NULL || !is_abandoned(t) ||
        !trials_is_being_tried(&t->commit)) {
        return false;
    }
    trials_withdraw(&t->commit, &ignored);
    refuse_commit(t, STREAM_LOST);
    return true;
}

/* True if T is exclusive, and must give way to a waiting write. If its account may only call, it holds the
 * write lock just to validate its reads. */
static bool is_turn_over(const struct led_transaction *t)
{
    const struct write_lock *write_lock = t->owner->context->write_lock;

    return t->kind == EXCLUSIVE &&
           (t->only_calls ? write_lock_is_held_long(write_lock) && write_lock_is_wanted(write_lock)
                          : write_lock_is_overdue(write_lock, excused_ms(t)));
}

/* Returns true if T may be freed, and other transactions with it. */
static bool end_if_over(struct led_transaction *t)
{
    uint64_t ms = now_ms(t) - t->since_ms;
    bool is_late = t->part != NULL && now_ms(t) - t->asked_ms >= t->part->attempt.body->timeout_ms;

    if (t->state == CONFIRMING) {
        return end_if_unconfirmed(t, is_late);
    }
    if (t->state == COMMITTING && (is_late || !is_in_its_term(t)) &&
        validation_queue_withdraw(&t->owner->commits, &t->check)) {
        if (is_in_its_term(t)) {
            refuse_commit(t, STREAM_LOCK_TIMEOUT);
        } else {
            fail_request(t, STREAM_LOCK_TIMEOUT);
        }
        return true;
    }
    if (t->state == COMMITTING || t->state == DISCARDING || t->stopped) {
        return t->state == COMMITTING && end_abandoned_trial(t);
    }
    if (!is_in_its_term(t)) {
        stop_transaction(t, STREAM_OTHER_LEADER);
    } else if (t->state == WAITING && t->part != NULL && ms >= t->part->attempt.body->timeout_ms) {
        refuse_waiting(t, ms);
    } else if (t->kind == DEFERRED && is_queued(&t->ticket)) {
        return end_if_not_served(t);
    } else if (t->state != WAITING && is_timed_out(t)) {
        stop_transaction(t, STREAM_TIME_OVER);
    } else if (t->state != WAITING && is_turn_over(t)) {
        stop_transaction(t, STREAM_LOCK_OVERDUE);
    } else if (t->is_on_thread && is_abandoned(t) && open_transaction_migrates(t->open)) {
        stop_transaction(t, STREAM_LOST);
    } else if (t->kind == CONCURRENT && write_lock_is_requested(&t->ticket) && is_late) {
        stop_transaction(t, STREAM_LOCK_TIMEOUT);
    } else {
        return false;
    }
    return true;
}

static bool has_had_turn(const struct led_transaction *t)
{
    return write_lock_is_granted(&t->ticket) || write_lock_is_passed_on(&t->ticket);
}

/* The COMMITs of concurrent transactions share the turn from their check on. */
static void update_listing(struct led_transaction *t)
{
    listing_poll(&t->listing,
                 (struct listing_state){.open = t->open,
                                        .since_ms = t->since_ms,
                                        .has_lock = has_had_turn(t) || t->check.state == COMMIT_VALIDATING ||
                                                    t->check.state == COMMIT_PENDING,
                                        .commits = t->state == COMMITTING,
                                        .steps = t->is_on_thread ? &t->part->attempt.body->steps : NULL});
}

void transactions_poll(struct transactions *ts)
{
    uint64_t now = env_now_ms(ts->context->env);

    reruns_poll(&ts->reruns, ts->context);
    for (struct list *link = ts->all.next; link != &ts->all;) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a transaction leaves the list before it is freed */
        link = end_if_over(CONTAINER_OF(link, struct led_transaction, link)) ? ts->all.next : link->next;
    }
    bool is_delayed = early_lock_is_delayed(ts->context, holder_of_turn(ts));
    LIST_EACH (&ts->all, link) {
        struct led_transaction *t = CONTAINER_OF(link, struct led_transaction, link);

        if (t->kind == DEFERRED && write_lock_is_granted(&t->ticket)) {
            review_early_turn(t);
        } else if (t->kind == DEFERRED && t->state == BLOCKED && t->end != OPEN_NEEDS_WRITE_LOCK) {
            review_wait(t);
        }
        review_locks(t, is_delayed);
    }
    transactions_wake(ts->context);
    LIST_EACH (&ts->all, link) {
        struct led_transaction *t = CONTAINER_OF(link, struct led_transaction, link);

        if (is_open(t) && !t->stopped && !t->is_cancelled) {
            update_listing(t);
        }
    }
    ts->concurrent_ms = ts->open[CONCURRENT] > 0 ? now : ts->concurrent_ms;
    if (now - ts->concurrent_ms > WATCH_IDS_MS) {
        row_ids_watch(store_row_ids(ts->context->store), false);
    }
}

bool transactions_idle(const struct transactions *ts)
{
    return list_empty(&ts->all) && validation_queue_idle(&ts->commits) &&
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
    ts->commits.context = ts->context;
    ts->leader_check = (struct leader_check){.context = ts->context, .confirmed_round = on_leader_confirmed};
    validation_queue_init(&ts->commits);
    read_locks_init(&ts->locks);
}

void transactions_close(struct transactions *ts)
{
    while (!list_empty(&ts->all)) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): each turn removes the first item of the list */
        transactions_forget(CONTAINER_OF(ts->all.next, struct led_transaction, link));
    }
    validation_queue_close(&ts->commits);
    leader_check_close(&ts->leader_check);
    conflict_stats_close(&ts->conflicts);
}

/* ---- invariants ---- */

/* What the transactions have, for a comparison with the counts that other modules keep. */
struct totals {
    unsigned open, of_kind[KINDS], in_drain, blocked;
    unsigned commits[COMMIT_STATES];
    unsigned holders, queued;               /* exclusive tickets that have the turn; that wait for it */
    unsigned passed;                        /* tickets that have passed it on */
    const struct write_lock_ticket *holder; /* one of the HOLDERS */
};

/* A transaction that waits in no list would never continue. */
static const char *check_waits(const struct led_transaction *t)
{
    bool waits = t->state == WAITING || t->state == BLOCKED || t->state == CONFIRMING;
    bool may_queue = t->state == WAITING
                         ? t->kind == EXCLUSIVE
                         : t->state == BLOCKED && (t->kind == CONCURRENT || t->kind == DEFERRED);

    if (!list_empty(&t->blocked) + is_queued(&t->ticket) != waits) {
        return "transactions: WAITING, BLOCKED and CONFIRMING wait in one list, and the other states in none";
    }
    if (is_queued(&t->ticket) && (!may_queue || t->waits_for_ids)) {
        return "transactions: only an exclusive BEGIN and a BLOCKED concurrent or deferred transaction wait "
               "for the turn";
    }
    if (read_locks_is_waiting(&t->locks) && (t->state != BLOCKED || write_lock_is_requested(&t->ticket) ||
                                             (t->kind == CONCURRENT && !t->is_in_drain))) {
        return "transactions: a transaction that waits for a lock is BLOCKED without the turn, and in the "
               "drain if it is concurrent";
    }
    if (t->waits_for_ids && t->state != DISCARDING && (t->state != BLOCKED || t->kind != CONCURRENT)) {
        return "transactions: a transaction that waits for lower ids is BLOCKED and concurrent";
    }
    return NULL;
}

/* For a transaction that began as deferred, and is open. */
static const char *check_deferred(const struct led_transaction *t)
{
    bool has_lock = has_had_turn(t);

    if (t->kind == EXCLUSIVE ? has_lock == (t->stopped || t->has_released_lock)
                             : has_lock && (t->stopped || t->early->skips_locks)) {
        return "transactions: a deferred transaction that writes has the turn, and one that reads on has not";
    }
    if (t->kind == EXCLUSIVE) {
        return t->is_in_drain ? "transactions: the first write leaves the drain" : NULL;
    }
    return t->state == COMMITTING || (t->is_on_thread && !t->is_in_drain)
               ? "transactions: a deferred transaction reads only in the drain, and has nothing to commit"
               : NULL;
}

static const char *check_possessions(const struct led_transaction *t)
{
    bool is_concurrent = t->kind == CONCURRENT && is_open(t);
    bool may_lock = is_concurrent && !is_queued(&t->ticket);

    if (has_had_turn(t) != (t->kind == EXCLUSIVE && is_open(t) && !t->stopped && !t->has_released_lock)) {
        return "transactions: a transaction has the turn exactly while it is exclusive, open and not stopped";
    }
    if (t->kind != t->began_as && (t->kind != EXCLUSIVE || t->began_as == READING || t->state == WAITING)) {
        return "transactions: only an open transaction that may write changes its kind, and becomes "
               "exclusive";
    }
    if (read_locks_has_taken(&t->locks) && !may_lock) {
        return "transactions: only a concurrent transaction has locks, until it asks for the turn";
    }
    if (t->is_in_drain && (!may_lock || t->state == COMMITTING || t->waits_for_ids)) {
        return "transactions: only a concurrent transaction is in the drain, until it waits for others or "
               "commits";
    }
    if ((t->check.state != COMMIT_OUT) !=
        (is_concurrent && t->state == COMMITTING && !t->has_released_lock)) {
        return "transactions: commits has the COMMIT of a concurrent transaction exactly while that is "
               "COMMITTING";
    }
    return NULL;
}

/* Reads OPEN and END only while no thread uses them. */
static const char *check_statements(const struct led_transaction *t)
{
    if (t->state == RUNNING) {
        return t->kind == CONCURRENT && !t->is_in_drain
                   ? "transactions: a concurrent transaction runs only in the drain"
                   : NULL;
    }
    if (t->state == DISCARDING || t->check.state == COMMIT_VALIDATING || t->end == OPEN_ENDED) {
        return NULL;
    }
    bool has_run = open_transaction_work(t->open).has_run;
    if (t->state == IDLE && has_run && t->kind == CONCURRENT && !t->is_in_drain) {
        return "transactions: a concurrent transaction stays in the drain between its requests";
    }
    if ((t->state == IDLE || t->state == COMMITTING) && has_run && t->began_as != CONCURRENT &&
        !t->is_confirmed) {
        return "transactions: a majority confirms the leader before an exclusive or reading transaction "
               "answers";
    }
    if (t->state == COMMITTING && (t->end != OPEN_COMMITS || t->kind == READING)) {
        return "transactions: only a transaction that writes, and whose next step is its COMMIT, is "
               "COMMITTING";
    }
    return open_transaction_check_state(t->open, t->kind == CONCURRENT);
}

static const char *check_transaction(const struct led_transaction *t)
{
    bool has_request = t->state != IDLE && t->state != DISCARDING;

    if ((t->part != NULL) != has_request || (has_request && t->part->transaction != t)) {
        return "transactions: a transaction and its request know each other; IDLE and DISCARDING have none";
    }
    if (t->stopped && t->state != RUNNING && t->state != CONFIRMING && t->state != DISCARDING) {
        return "transactions: a stopped transaction ends with its request";
    }
    if ((t->has_released_lock || t->is_cancelled) && t->state != COMMITTING && t->state != DISCARDING) {
        return "transactions: only a COMMIT releases the turn, or is cancelled";
    }
    if (write_lock_is_passed_on(&t->ticket) ? t->state != COMMITTING : t->chain.successor != NULL) {
        return "transactions: only a pending COMMIT has passed the turn on, and has a successor";
    }
    const char *broken = check_waits(t);
    if (broken == NULL) {
        broken = t->began_as == DEFERRED && is_open(t) ? check_deferred(t) : check_possessions(t);
    }
    return broken != NULL ? broken : check_statements(t);
}

static void add_ticket(struct totals *totals, const struct write_lock_ticket *ticket)
{
    totals->queued += is_queued(ticket);
    totals->passed += write_lock_is_passed_on(ticket);
    if (write_lock_is_granted(ticket)) {
        totals->holders++;
        totals->holder = ticket;
    }
}

static void add_transaction(struct totals *totals, const struct led_transaction *t)
{
    totals->open += is_open(t);
    totals->of_kind[t->began_as] += is_open(t);
    totals->in_drain += t->is_in_drain;
    totals->blocked += !list_empty(&t->blocked);
    totals->commits[t->check.state]++;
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
    if (ts->open[READING] > TRANSACTIONS_READING_MAX ||
        ts->open[CONCURRENT] + ts->open[DEFERRED] > TRANSACTIONS_CONCURRENT_MAX) {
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
        const struct led_transaction *t = CONTAINER_OF(link, struct led_transaction, link);

        broken = check_transaction(t);
        add_transaction(&totals, t);
    }
    add_ticket(&totals, validation_queue_ticket(&ts->commits));
    if (broken == NULL) {
        broken = check_totals(ts, &totals);
    }
    if (broken == NULL) {
        broken =
            write_lock_check_exclusive(ts->context->write_lock, totals.holder, totals.queued, totals.passed);
    }
    if (broken == NULL) {
        broken = validation_queue_check_state(&ts->commits, totals.commits);
    }
    if (broken == NULL) {
        broken = drain_check_state(ts->context->drain, totals.in_drain);
    }
    return broken != NULL ? broken : leader_check_check_state(&ts->leader_check);
}
